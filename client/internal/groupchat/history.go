package groupchat

import (
	"context"

	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
)

// fetchHistoryKeys adds to the newly entered state s the day keys of earlier generations, which are stored
// with the commit that carried its slot. Missing or unusable keys only reduce the readable history.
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

// lastBefore returns the sequence number of the last commit stored before day, or 0.
func lastBefore(log []envelope.Envelope, day uint32) (cursor envelope.Seq) {
	for _, e := range log {
		if e.StoredAt.Day() < day {
			cursor = e.Seq
		}
	}
	return cursor
}
