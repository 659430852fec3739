package groupchat

import (
	"bytes"
	"context"
	"slices"

	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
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

// maxEarlierSlots limits how many generations back a self-join looks for the slots of its invitation. A
// handover holds the keys of no more.
const maxEarlierSlots = 30

// fetchEarlierKeys adds to the newly entered state s the keys of the generations that ended between an
// invitation and the self-join: all for a guest, and the days of its history for the holder of a public link.
// Missing or unusable slots only reduce the readable messages.
func (w *worker) fetchEarlierKeys(ctx context.Context, k *joinAttempt, s *groups.State,
	log []envelope.Envelope) error {
	if !k.in.Bound && s.Given() == 0 {
		return nil
	}
	for _, at := range k.slots() {
		if at.generation >= s.Generation() || at.generation+maxEarlierSlots < s.Generation() {
			continue
		}
		slot, err := w.fetchSlot(ctx, seedKey{k.in.ReadKey()}, at.at)
		if err != nil {
			return err
		}
		i := carrierOf(log, slot)
		if i < 0 {
			continue
		}
		ended := generationStart(log, at.generation+1).StoredAt.Time()
		if err := s.TakeEarlierSlot(k.ticket, log[i].Body, slot, ended); err != nil {
			w.c.core.Log.Warn("group history not applied", "error", err)
		}
	}
	if !k.in.Bound {
		index, _ := s.Head()
		s.Erase(log[index-1].StoredAt.Day()-uint32(s.Given()), w.c.core.Net.Now())
	}
	return nil
}

// carrierOf returns the position in log of the commit that carried slot, or -1.
func carrierOf(log []envelope.Envelope, slot []byte) int {
	return slices.IndexFunc(log, func(e envelope.Envelope) bool {
		c, err := envelope.DecodeCommit(e.Body)
		return err == nil && bytes.HasPrefix(slot, c.SlotsRoot[:]) && c.SlotsRoot != [32]byte{}
	})
}

// readFrom returns the initial cursor for the newly entered state s. It skips the messages that s cannot
// decrypt, and those that it can but that precede the account's admission, so that all of the account's
// devices show the same ones.
func readFrom(log []envelope.Envelope, s *groups.State) envelope.Seq {
	cursor := min(generationStart(log, s.Generation()).Seq, lastBefore(log, s.Since()))
	if index := s.Admission().Since; index > 0 {
		cursor = max(cursor, log[index-1].Seq)
	}
	return cursor
}

// generationStart returns the commit that began a generation, or the zero Envelope.
func generationStart(log []envelope.Envelope, g ident.GroupGeneration) envelope.Envelope {
	for _, e := range log {
		if c, err := envelope.DecodeCommit(e.Body); err == nil && c.Generation == g {
			return e
		}
	}
	return envelope.Envelope{}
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
