package calls

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/internal/calling/callwire"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

const (
	// maxRelays bounds the nodes that a device shows its address to, whatever its peers do.
	maxRelays     = 3
	ticketTimeout = 10 * time.Second
	ticketFresh   = callwire.TicketLife - time.Minute
	failedFor     = 30 * time.Second // a relay that failed is the last choice
	offFor        = time.Hour        // a node that relays no calls is not asked again
)

// relayNetwork is the part of the onion network that only calls use.
type relayNetwork interface {
	CallRelays() []ident.NodeID
	CallTicket(ctx context.Context, relay ident.NodeID) (callwire.CallTicket, error)
}

func (e *Calls) relays() []ident.NodeID {
	if n, ok := e.core.Net.(relayNetwork); ok {
		return n.CallRelays()
	}
	return nil
}

// notesOn says which protections are lost by using a relay.
func (e *Calls) notesOn(relay ident.NodeID) (notes []string) {
	if all := e.relays(); len(all) > 0 && all[len(all)-1] == relay {
		notes = append(notes, call.NoteGuard)
	}
	swarm, ok := e.core.Net.Directory().SwarmOf(e.core.Mailbox)
	if ok && slices.Contains(swarm.Replicas, relay) {
		notes = append(notes, call.NoteMailbox)
	}
	return notes
}

// usable returns the relays to which the device may show its address.
func (r *route) usable() []ident.NodeID {
	all := slices.DeleteFunc(r.e.relays(), func(id ident.NodeID) bool {
		since, off := r.e.off.Load(id)
		return off && time.Since(since.(time.Time)) < offFor || r.lends.Load() && !r.e.canLendTo(id)
	})
	return all[:min(len(all), maxRelays)]
}

// candidates returns the device's relays, best first: one that works, and that no other participant uses.
func (r *route) candidates() []ident.NodeID {
	all := slices.DeleteFunc(r.usable(), r.shuns)
	r.mu.Lock()
	others := append(r.peerRelays(), r.others...)
	r.mu.Unlock()
	cost := func(id ident.NodeID) (n int) {
		if slices.Contains(others, callwire.PrefixOf(id)) {
			n++
		}
		if time.Since(r.failed[id]) < failedFor {
			n += 2
		}
		return n
	}
	slices.SortStableFunc(all, func(a, b ident.NodeID) int { return cmp.Compare(cost(a), cost(b)) })
	return all
}

// A pendingTicket is a request for a ticket. Its result can be read once done is closed.
type pendingTicket struct {
	done   chan struct{}
	ticket callwire.CallTicket
	err    error
	renew  time.Time
}

// prefetch requests a ticket unless there is a fresh one. That goes through a circuit, so the relay learns
// nothing of the device.
func (r *route) prefetch(ctx context.Context, relay ident.NodeID) *pendingTicket {
	if p := r.tickets[relay]; p != nil {
		select {
		case <-p.done:
			if time.Now().Before(p.renew) {
				return p
			}
		default:
			return p
		}
	}
	p := &pendingTicket{done: make(chan struct{})}
	r.tickets[relay] = p
	r.fetches.Go(func() {
		defer close(p.done)
		ctx, stop := context.WithTimeout(ctx, ticketTimeout)
		defer stop()
		p.ticket, p.err = r.e.core.Net.(relayNetwork).CallTicket(ctx, relay)
		p.renew = time.Now().Add(ticketFresh)
		if p.err != nil {
			p.renew = time.Now().Add(ticketWait)
		}
		if errors.Is(p.err, callwire.ErrOff) {
			r.e.off.Store(relay, time.Now())
		}
	})
	return p
}

func (r *route) takeTicket(ctx context.Context, relay ident.NodeID) (callwire.CallTicket, error) {
	p := r.prefetch(ctx, relay)
	select {
	case <-p.done:
		if p.err == nil {
			delete(r.tickets, relay)
		}
		return p.ticket, p.err
	case <-time.After(ticketWait):
	case <-ctx.Done():
	}
	return callwire.CallTicket{}, fault.New(fault.Unavailable, "request call ticket", "node %s does not answer",
		relay.Short())
}
