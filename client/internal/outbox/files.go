package outbox

import (
	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A message with files is queued with all its deliveries held. It is sent once the files are uploaded, and does
// not block later messages.

// Release makes a message's held deliveries due, unless some of its files are still uploading.
func (o *Outbox) Release(tx *store.Tx, fx *core.Effects, id ident.MessageID) {
	if tx.FilesWait(id) {
		return
	}
	fx.Then(func() { _ = o.kickWaiting() }) // a store error also stops the workers
	fx.Then(o.Removed.Fire)
	now := unixms.Of(fx.Now)
	if tx.ReleaseDeliveries(id, store.DeliveryMessage, now) ||
		tx.ReleaseDeliveries(id, store.DeliveryGroup, now) {
		return
	}
	m, ok := tx.MessageOf(o.core.Me, id)
	switch {
	case !ok || m.Deleted:
		tx.DropHeld(id)
	case m.Conversation != o.core.Me.String(): // it was released before, and waits for another reason
	case !tx.ReleaseDeliveries(id, store.DeliveryCopy, now) && m.State == store.StateQueued:
		m.State, m.StoredAt, m.Cause = store.StateStored, now, ""
		o.convs.SaveState(tx, fx, &m)
	}
}

// NoteWait records why a message is still waiting for its files.
func (o *Outbox) NoteWait(tx *store.Tx, fx *core.Effects, id ident.MessageID, cause error) {
	o.noteAttempt(tx, fx, store.Delivery{Message: id}, store.StateQueued, cause)
}

// Fail marks a message as failed because its files cannot be uploaded.
func (o *Outbox) Fail(tx *store.Tx, fx *core.Effects, id ident.MessageID, cause error) {
	tx.DropHeld(id)
	fx.Then(o.Removed.Fire)
	o.noteAttempt(tx, fx, store.Delivery{Message: id}, store.StateFailed, cause)
}

// holdForFiles holds a delivery that has waited for so long that its files must be uploaded again.
func (o *Outbox) holdForFiles(delivery store.Delivery) (held bool, err error) {
	body := delivery.Body
	switch delivery.Kind {
	case store.DeliveryMessage, store.DeliveryGroup:
	case store.DeliveryCopy:
		note, err := account.DecodeSentCopy(delivery.Body)
		if err != nil || note.To != o.core.Me.Key() {
			return false, nil
		}
		body = note.Body
	default:
		return false, nil
	}
	if b, _ := content.DecodeBody(body); len(b.GetText().GetAttachments()) == 0 {
		return false, nil
	}
	err = o.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		if held = o.Hooks.RenewFiles(tx, fx, delivery.Message); held {
			tx.ResendDelivery(delivery.ID, store.Held)
		}
		return tx.Err()
	})
	return held, err
}
