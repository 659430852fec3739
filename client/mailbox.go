package client

import (
	"context"
	"net"

	"github.com/starling-swarm/starling/client/internal/circuit"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// ErrMailboxUnavailable is in the chain of an ErrUnavailable if the cluster answers, but no majority of a mailbox's
// replicas serves. Nothing can be stored in that mailbox, and its owner may be unable to send.
var ErrMailboxUnavailable = fault.ErrMailboxUnavailable

// MailboxStatus is the state of the swarm that stores a mailbox. If Available is false and Err is nil, the state is not
// known, as on a device that is offline.
type MailboxStatus struct {
	Swarm     uint32 // 0 before the first directory
	Replicas  []Replica
	Available bool
	Err       error // why it is unavailable; wraps ErrMailboxUnavailable
}

// Replica is a node that stores a mailbox.
type Replica struct {
	ID   ident.NodeID
	Addr string // its first address for clients; may be empty
	// State is "serving"; "waiting" for a leader, or to catch up; "unreachable" for the relays; "silent" if the request
	// failed anywhere on its path; or "unknown".
	State string
}

func mailboxStatusOf(s circuit.Survey, whose string) MailboxStatus {
	out := MailboxStatus{Swarm: uint32(s.Swarm), Available: s.Available(), Err: s.Err(whose)}
	for _, r := range s.Replicas {
		out.Replicas = append(out.Replicas, Replica{ID: r.ID, Addr: r.Addr, State: string(r.State)})
	}
	return out
}

// CheckMailbox asks each replica of the mailbox of an account, which may be this one, or of a group. It returns once a
// majority serves, or none has for the five seconds that a change of leader may take. If ctx ends first, it returns what
// the answers so far suggest. It needs Run. Errors: Unavailable (no directory), NotFound (invalid ID), ErrNotAdmitted.
func (c *Client) CheckMailbox(ctx context.Context, of ident.Peer) (MailboxStatus, error) {
	mailbox, err := c.core.MailboxOf(of.Key())
	if err != nil {
		return MailboxStatus{}, err
	}
	whose := "the recipient's"
	if _, isGroup := of.(ident.GroupID); isGroup {
		whose = "the group's"
	} else if mailbox == c.core.Mailbox {
		whose = "your"
	}
	s, err := c.core.Survey(ctx, mailbox)
	return mailboxStatusOf(s, whose), err
}

// WaitSwarms returns once a majority of the replicas of each swarm has served a request. It needs no account, so a
// cluster that requires invitations refuses it. dial may be nil for TCP. Errors: ErrNotAdmitted; ctx's, joined with
// ErrMailboxUnavailable if a swarm is known to be unavailable.
func WaitSwarms(ctx context.Context, cluster *ClusterFile,
	dial func(ctx context.Context, addr string) (net.Conn, error)) error {
	return core.WaitSwarms(ctx, core.NetworkConfig{Cluster: cluster, Dial: dial})
}
