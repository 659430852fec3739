package member

import (
	"context"

	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

// FetchHistoryKeys adds to the newly entered state s the day keys of earlier generations, which are stored
// with the commit that carried its slot. Missing or unusable keys only reduce the readable history.
func (box *Mailbox) FetchHistoryKeys(ctx context.Context, key account.Signer, ticket *groups.EntryKeys,
	s *groups.State,
	log []envelope.Envelope) error {
	commit := log[s.SlotIndex()-1].Body
	var slots [][]byte
	for _, at := range s.HistorySlots(ticket, commit) {
		slot, err := box.FetchSlot(ctx, key, at)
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
		box.c.Core.Log.Warn("group history not applied", "error", err)
	}
	return nil
}

// readFrom returns the initial cursor for the newly entered state s. It skips the messages that s cannot
// decrypt, and those that it can but that precede the account's admission, so that all of the account's
// devices show the same ones.
func readFrom(log []envelope.Envelope, s *groups.State) envelope.Seq {
	cursor := min(GenerationStart(log, s.Generation()).Seq, lastBefore(log, s.Since()))
	if index := s.Admission().Since; index > 0 {
		cursor = max(cursor, log[index-1].Seq)
	}
	return cursor
}

// GenerationStart returns the commit that began a generation, or the zero Envelope.
func GenerationStart(log []envelope.Envelope, g ident.GroupGeneration) envelope.Envelope {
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

// MaxHistory is the maximum number of days of history that a new member can get.
const MaxHistory = 30
