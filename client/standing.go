package client

import (
	"context"
	"encoding/hex"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// Standing is an account's entry in the operator's list of users, as one node reports it.
type Standing struct {
	ID        string // by which the operator names the user; nodes cannot link it to the account
	Label     string
	CanInvite bool // the operator allows [Client.Invite]
	Steward   bool // the operator allows [Client.Steward]
}

// Standing asks the cluster how its operator lists this account. It needs Run. Errors: NotFound (the cluster is open
// to anyone), Unauthenticated, Denied, Unavailable.
func (c *Client) Standing(ctx context.Context) (Standing, error) {
	s, err := c.core.Net.Standing(ctx)
	if err != nil {
		return Standing{}, err
	}
	if _, err := hex.DecodeString(s.ID); err != nil { // people paste it into a command
		return Standing{}, fault.New(fault.Invalid, "ask for the user's label", "the node's answer is malformed")
	}
	return Standing{ID: s.ID, Label: plain.Line(s.Label), CanInvite: s.CanInvite, Steward: s.Steward}, nil
}
