package outbox

import (
	"errors"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// errAbsent is the cause of a delay that only the recipient can end.
var errAbsent = errors.New("the cluster has lost the recipient's mailbox; the message stays queued until they come online")

// noteAbsence records whether the last attempt found that a peer has yet to come to a continued cluster.
func (o *Outbox) noteAbsence(peer ident.PeerKey, outcome error) {
	if !errors.Is(outcome, errAbsent) || !o.core.AwaitsLatecomers() {
		o.absent.Delete(peer)
		return
	}
	o.absent.Store(peer, nil)
	o.Removed.Fire()
}

// CountAbsent returns how many of the deliveries that are due by a time are for such peers. They can take weeks.
func (o *Outbox) CountAbsent(tx *store.Tx, due unixms.Time) (n int) {
	for peer := range o.absent.Range {
		n += tx.CountDeliveriesTo(peer.(ident.PeerKey), due)
	}
	return n
}

// CheckPresent returns an Unavailable error for the conversation with such a peer, and nil for any other.
func (o *Outbox) CheckPresent(conversation string) error {
	if peer, err := ident.ParseAccountID(conversation); err == nil {
		if _, absent := o.absent.Load(peer.Key()); absent {
			return fault.Wrap(fault.Unavailable, "", errAbsent)
		}
	}
	return nil
}
