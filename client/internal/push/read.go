package push

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
)

// A message that the user reads at once on this device needs no notification on the others. So this device reports it
// as fetched in their name.

// dueWithin is the age beyond which a message has caused its notification. Reading it is then not reported, so that
// nodes do not learn the time.
const dueWithin = 8 * time.Second

// readings holds the reports that wait, by mailbox.
type readings struct {
	added chan struct{}

	mu   sync.Mutex
	upTo map[ident.PeerKey]envelope.Seq
}

// NoteRead records that the user has just read a conversation up to a place in its mailbox. Call it in the transaction
// that has raised the read mark.
func (r *Registrar) NoteRead(tx *store.Tx, peer ident.Peer, upTo envelope.Seq) {
	if !r.core.Pushes() || len(r.siblings(tx)) == 0 {
		return
	}
	newest, _ := tx.Messages(store.Query{Conversation: peer.String(), Newest: true, Limit: 1}) // tx keeps the error
	if len(newest) == 0 || r.core.NowMS().Sub(newest[0].StoredAt) > dueWithin {
		return
	}
	mailbox := peer.Key()
	if _, direct := peer.(ident.AccountID); direct {
		mailbox, upTo = r.core.Me.Key(), r.inboxReadUpTo(tx)
	}
	if upTo == 0 {
		return
	}
	r.read.mu.Lock()
	defer r.read.mu.Unlock()
	r.read.upTo[mailbox] = upTo
	notify.Wake(r.read.added)
}

// inboxReadUpTo returns the place in the account's mailbox before the first recent message, call or invitation that
// the user has not seen. One report covers all senders.
func (r *Registrar) inboxReadUpTo(tx *store.Tx) (upTo envelope.Seq) {
	for _, a := range r.people.RecentArrivals() {
		subject := string(a.Sender[:])
		silenced := r.people.Blocked(tx, a.Sender) || r.core.Millis(tx, devicesync.ConvMuted, subject) > r.core.NowMS()
		if !silenced && envelope.Seq(r.core.Docs(tx).Number(devicesync.ConvReadUpTo, subject)) < a.Seq {
			break
		}
		upTo = a.Seq
	}
	return upTo
}

// siblings returns the account's other devices that have notifications on.
func (r *Registrar) siblings(tx *store.Tx) (ids []ident.DeviceID) {
	for id, sub := range r.subscriptions(tx) {
		if sub != nil && id != r.core.Keys.Device() {
			ids = append(ids, id)
		}
	}
	return ids
}

func (r *Registrar) runReadReports(ctx context.Context) error {
	var requests sync.WaitGroup
	defer requests.Wait()
	for {
		select {
		case <-r.read.added:
		case <-ctx.Done():
			return ctx.Err()
		}
		r.read.mu.Lock()
		due := maps.Clone(r.read.upTo)
		clear(r.read.upTo)
		r.read.mu.Unlock()
		var places []place
		_ = r.core.View(func(tx *store.Tx) error { // a store that fails ends Run
			for at, rec := range records(tx) {
				if due[at.peer] > 0 && at.device != r.core.Keys.Device() && !rec.withdrawn() {
					places = append(places, at)
				}
			}
			return nil
		})
		for _, at := range places {
			requests.Go(func() { r.report(ctx, at, due[at.peer]) })
		}
	}
}
