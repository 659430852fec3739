package circuit

import (
	"context"

	"github.com/starling-swarm/starling/internal/calling/callwire"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
)

// PurposeCall is the purpose of circuits that end at a call relay instead of a mailbox.
const PurposeCall = "call"

// CallRelays returns the nodes that can relay calls, in order of preference: the guards after the first,
// which begin with those outside the account's swarm, and then the guard itself. The order lasts as long as
// the guards do. With a new relay for each call, a contact who runs a node would eventually see this device's
// address.
func (n *Network) CallRelays() []ident.NodeID {
	d := n.Directory()
	if d == nil {
		return nil
	}
	var order []ident.NodeID
	_ = n.state.update(func(k *savedState) bool {
		order = k.Sample.Guarded(d, n.ownSwarm(d), directory.Period(n.clock.now()))
		return false
	})
	order = dialable(d, order)
	if len(order) == 0 {
		return nil
	}
	return append(order[1:], order[0])
}

// CallTicket requests a ticket on a circuit that ends at the relay, and tries until ctx ends. Errors:
// Unavailable, and those of callwire.DecodeTicket.
func (n *Network) CallTicket(ctx context.Context, relay ident.NodeID) (callwire.CallTicket, error) {
	for wait := retryMin; ; wait = retry.Double(wait, retryMin, retryMax) {
		c, err := n.circuit(ctx, key{purpose: PurposeCall, storage: relay})
		if err == nil {
			var answer []byte
			if answer, err = c.do(ctx, []byte(callwire.TicketRequest)); err == nil {
				return callwire.DecodeTicket(answer)
			}
		}
		if !retryable(err) || !sleep(ctx, wait) {
			return callwire.CallTicket{}, err
		}
	}
}
