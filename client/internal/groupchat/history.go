package groupchat

import (
	"context"

	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
)

// fetchHistoryKeys gives s, which the account just entered with, the keys for days of earlier generations
// that lie beside the commit that brought its slot. What is missing there, or of no use, only means that less
// of what was written earlier opens.
func (w *worker) fetchHistoryKeys(ctx context.Context, key account.Signer, ticket *groups.Ticket,
	s *groups.State,
	log []envelope.Envelope) error {
	commit := log[s.SlotIndex()-1].Body
	var slots [][]byte
	for _, at := range s.HistorySlots(ticket, commit) {
		slot, err := w.fetchSlot(ctx, key, at)
		if err != nil {
			return err
		}
		if slot == nil {
			break
		}
		slots = append(slots, slot)
	}
	if len(slots) == 0 {
		return nil
	}
	if err := s.TakeHistory(ticket, commit, slots); err != nil {
		w.c.core.Log.Warn("group history not applied", "error", err)
	}
	return nil
}

// lastBefore returns the sequence number of the last commit that was stored before a day; 0: none was.
func lastBefore(log []envelope.Envelope, day uint32) (cursor envelope.Seq) {
	for _, e := range log {
		if e.StoredAt.Day() < day {
			cursor = e.Seq
		}
	}
	return cursor
}
