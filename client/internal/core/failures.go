package core

import (
	"errors"

	"github.com/starling-swarm/starling/internal/contain"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

// errRepeat makes transact run its function again, after the rollback.
var errRepeat = errors.New("repeat the transaction")

// A position is the place of an envelope in the account's mailbox or in that of a group.
type position struct {
	owner ident.PeerKey
	seq   envelope.Seq
	at    int64 // a restored cluster reuses sequence numbers
}

// Contain applies one envelope from the mailbox of owner with the first of ways that does not panic, or skips it if all
// do. Otherwise the envelope would end the client at every start.
//
// Call it in a transaction, and return its error from there. A panic can leave half of a change behind, so the
// transaction is then rolled back and its function runs again.
func (c *Core) Contain(owner ident.Peer, e envelope.Envelope, ways ...func() error) error {
	at := position{owner.Key(), e.Seq, int64(e.StoredAt)}
	failed := c.panics[at]
	if failed >= len(ways) {
		return nil
	}
	err := contain.Run(ways[failed])
	if p, ok := errors.AsType[*contain.Panic](err); ok {
		c.Failures.Note("apply a received message", p.Error())
		c.panics[at]++
		return errRepeat
	}
	return err
}
