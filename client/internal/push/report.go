package push

import (
	"context"
	"errors"
	"sync"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
)

// A node cannot tell from a subscription that a message has arrived, since a suspended app keeps its connection for
// a while. So a registered device reports its cursors.

// cursors returns how far this device has applied the mailboxes of the account and its groups, and in which of them it
// is registered. Both are empty while it has notifications off.
func (r *Registrar) cursors() (all map[ident.PeerKey]envelope.Seq, registered map[ident.PeerKey]bool) {
	all, registered = map[ident.PeerKey]envelope.Seq{}, map[ident.PeerKey]bool{}
	device := r.core.Keys.Device()
	_ = r.core.View(func(tx *store.Tx) error { // a store that fails ends Run
		if b, _ := r.core.Docs(tx).Get(devicesync.PushSubscription, string(device[:])); len(b) == 0 || !r.core.Pushes() {
			return nil
		}
		all[r.core.Me.Key()] = envelope.Seq(core.MetaCursor.Get(tx))
		for _, id := range tx.GroupIDs() {
			if m, ok := r.groups.Membership(tx, id); ok {
				all[id.Key()] = m.Cursor
			}
		}
		for at, rec := range records(tx) {
			if at.device == device && !rec.withdrawn() {
				registered[at.peer] = true
			}
		}
		return nil
	})
	return all, registered
}

func (r *Registrar) runReports(ctx context.Context) error {
	var requests sync.WaitGroup
	defer requests.Wait()
	var busy sync.Map // of peers: a swarm that does not answer delays no other
	reported, _ := r.cursors()
	for ctx.Err() == nil {
		moved := r.core.Moved.Watch()
		cursors, registered := r.cursors()
		pending := false
		for peer, cursor := range cursors {
			if cursor == reported[peer] || !registered[peer] {
				continue
			}
			pending = true
			if _, is := busy.LoadOrStore(peer, true); !is {
				reported[peer] = cursor
				requests.Go(func() {
					defer busy.Delete(peer)
					r.report(ctx, place{peer, r.core.Keys.Device()}, cursor)
				})
			}
		}
		if pending {
			retry.Sleep(ctx, Pace)
			continue
		}
		select {
		case <-moved:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// report makes one attempt: a later one would come too late.
func (r *Registrar) report(ctx context.Context, at place, cursor envelope.Seq) {
	_, _, err := r.request(ctx, at.peer, envelope.Fetched{Key: r.entry(at), UpTo: cursor})
	if errors.Is(err, fault.NotFound) {
		err = r.lost(at)
	}
	if err != nil {
		r.core.Log.Debug("fetch not reported", "error", err)
	}
}

// lost makes the next round store a registration that its mailbox lacks.
func (r *Registrar) lost(at place) error {
	return r.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		outdate(tx, func(p place) bool { return p == at })
		fx.Then(r.core.Wake)
		return tx.Err()
	})
}
