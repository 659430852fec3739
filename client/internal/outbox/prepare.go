package outbox

import (
	"context"
	"sync"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
)

// prepare starts the steps of a delivery that store nothing, so that they overlap with the renewal of the
// fencing token: it builds the circuit, and fetches the recipient's keys if they are missing. finish waits for
// the fetch or cancels it. The attempt itself repeats any step that failed here.
func (o *Outbox) prepare(ctx context.Context, delivery store.Delivery) (finish func(wait bool)) {
	finish = func(bool) {}
	mailbox, err := o.core.MailboxOf(delivery.Peer)
	if err != nil || delivery.Peer == o.core.Me.Key() || delivery.Attempts > 0 {
		return finish
	}
	o.core.Warm(core.PurposeSend, mailbox)
	if delivery.Sealed != nil || delivery.Peer[0] != ident.AccountType || o.core.Exclusive() {
		return finish
	}
	id, missing := ident.AccountID(delivery.Peer), false
	o.core.View(func(tx *store.Tx) error {
		p, err := o.people.Get(tx, id)
		missing = err == nil && !o.people.Blocked(tx, id) && !p.Sealable(o.core.Net.Now())
		return nil
	})
	if !missing {
		return finish
	}
	ctx, stop := context.WithCancel(ctx)
	var fetching sync.WaitGroup
	fetching.Go(func() { _ = o.people.Fetch(ctx, id, 0) })
	return func(wait bool) {
		if wait {
			fetching.Wait()
		}
		stop()
		fetching.Wait()
	}
}
