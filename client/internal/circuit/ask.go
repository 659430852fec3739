package circuit

import (
	"context"
	"slices"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// PurposeCheck is the purpose of circuits for second opinions.
const PurposeCheck = "check"

func checkKey(mailbox ident.MailboxID, replica ident.NodeID) key {
	return key{purpose: PurposeCheck, mailbox: mailbox, storage: replica}
}

// Ask sends one encoded request, on a dedicated circuit, to a replica of mailbox's swarm that is not in
// besides, and returns its response as a second opinion. Each replica is tried once, those with a circuit
// first and the rest in random order; sign is called for each attempt.
//
// Errors: NotFound (the swarm has no other replica), Unavailable (none responded before ctx ended, or the mailbox
// has moved), or those of Do.
func (n *Network) Ask(ctx context.Context, mailbox ident.MailboxID, request []byte, sign SignFunc,
	besides ...ident.NodeID) (*envelope.Response, error) {
	v, err := n.current(ctx)
	if err != nil {
		return nil, err
	}
	swarm, _ := v.dir.SwarmOf(mailbox)
	others := n.others(mailbox, swarm.Replicas, besides)
	if len(others) == 0 {
		return nil, fault.New(fault.NotFound, "ask another replica", "swarm %s has no replica besides the "+
			"%d already asked",
			swarm.ID, len(besides))
	}
	for _, id := range others {
		var resp *envelope.Response
		var c *openCircuit
		resp, c, err = n.attempt(ctx, n.route(checkKey(mailbox, id)), request, sign)
		if err == nil {
			err = n.answered(c, resp)
		}
		if err == nil {
			return resp, nil
		}
		if !retryable(err) || ctx.Err() != nil {
			break
		}
	}
	if fault.KindOf(err) == fault.WrongSwarm { // a newer directory is being fetched
		err = fault.Wrap(fault.Unavailable, "ask another replica", err)
	}
	return nil, err
}

// others returns the replicas that are not among besides, in the order in which to ask them.
func (n *Network) others(mailbox ident.MailboxID, replicas, besides []ident.NodeID) []ident.NodeID {
	out := slices.DeleteFunc(slices.Clone(replicas), func(id ident.NodeID) bool {
		return slices.Contains(besides, id)
	})
	n.mu.Lock()
	defer n.mu.Unlock()
	n.rng.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
	slices.SortStableFunc(out, func(a, b ident.NodeID) int {
		return n.checkRank(mailbox, a) - n.checkRank(mailbox, b)
	})
	return out
}

// checkRank orders replicas by how soon they can give a second opinion. The caller holds mu.
func (n *Network) checkRank(mailbox ident.MailboxID, id ident.NodeID) int {
	switch s := n.pool[n.routeLocked(checkKey(mailbox, id))]; {
	case s != nil && s.current() != nil:
		return 0
	case s != nil && len(s.lock) > 0: // its circuit is being built
		return 1
	case n.guards[id] != nil: // its circuit would need another guard
		return 3
	}
	return 2
}
