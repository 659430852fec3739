package outbox

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A message is stranded if it has no receipt and its recipient has since recovered the account: the new device cannot
// decrypt it. That device may be a thief's, so only the user sends it again.

// causeStranded is the stored cause of a stranded message, by which every device of the account recognizes it.
var causeStranded = conv.EncodeCause(fault.New(fault.Unavailable, "",
	reason.TextRecipientRestored+", which cannot read messages from before: resend it"))

// storeDelay is the time allowed between the signing of a recovery and its arrival at the nodes.
const storeDelay = 30 * time.Second

// recipientReplaced fails the texts that were waiting for an account's former devices.
func (o *Outbox) recipientReplaced(tx *store.Tx, fx *core.Effects, id ident.AccountID, e account.Event) {
	cause := causeStranded
	if e.Kind == account.EventDeleted {
		cause = conv.EncodeCause(people.ErrDeleted("deliver message", id))
		fx.Kick(id) // fails the queued ones
	}
	failed := 0
	for _, m := range tx.OwnInState(id.String(), store.StateStored, e.At.Add(-envelope.MaxLife)) {
		// A sibling has sealed a later one for the new device, and recipientChanged sends one again that a restore lost.
		if e.Kind != account.EventDeleted && (m.StoredAt > e.At.Add(storeDelay) || o.core.Undone(tx, e.At, m.StoredAt)) {
			continue
		}
		tx.DropUndelivered(id.Key(), m.ID)
		m.State, m.Cause = store.StateFailed, cause
		o.convs.SaveState(tx, fx, &m)
		failed++
	}
	if failed > 0 {
		o.core.Doubt(tx, fx)
	}
	if e.Kind == account.EventDeleted {
		return
	}
	// A backup may bring back a message that was deleted meanwhile, and a deletion reveals nothing.
	for _, u := range tx.UndeliveredTo(id.Key(), unixms.Of(fx.Now)) {
		if body, _ := content.DecodeBody(u.Body); body.GetDeletion() != nil && tx.DropUndelivered(u.Peer, u.Message) {
			o.requeue(tx, fx, u.Delivery)
			fx.Kick(id)
		}
	}
}

// lastRecovery returns when an account was last recovered, or 0.
func lastRecovery(tx *store.Tx, id ident.AccountID) (at unixms.Time) {
	for _, e := range tx.PeerEvents(id) {
		if e.Kind == "recovered" {
			at = e.At
		}
	}
	return at
}

// Stranded returns the stranded texts to an account, oldest first.
func (o *Outbox) Stranded(tx *store.Tx, id ident.AccountID) []store.Message {
	return slices.DeleteFunc(tx.OwnInState(id.String(), store.StateFailed, o.core.NowMS().Add(-envelope.MaxLife)),
		func(m store.Message) bool { return m.Cause != causeStranded })
}

// ResendStrandedChanges sends again the edits, reactions and invitations that an account's former devices did not get.
func (o *Outbox) ResendStrandedChanges(tx *store.Tx, fx *core.Effects, id ident.AccountID) {
	if at := lastRecovery(tx, id); at != 0 {
		o.resendIf(tx, fx, id.Key(), func(stored unixms.Time) bool { return stored <= at.Add(storeDelay) })
	}
}
