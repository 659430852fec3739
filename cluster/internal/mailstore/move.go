package mailstore

import (
	"crypto/sha256"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// Export returns a batch of the rows of outgoing slots, and the log index that they reflect. Errors:
// Unavailable (this replica does not know of the move yet), Invalid (the cursor), Corrupt.
func (s *Store) Export(move uint64, cursor []byte, maxBytes int) (p statemachine.Portion, index uint64, err error) {
	var refused *fault.Error
	if err := s.view(func(v *statemachine.View) {
		p, refused = v.Export(move, cursor, maxBytes)
		index, _ = s.Applied()
	}); err != nil {
		return p, 0, err
	}
	return p, index, orNil(refused)
}

// Imported returns the progress of the last import. Errors: Corrupt.
func (s *Store) Imported() (i statemachine.Imported, err error) {
	if ferr := s.view(func(v *statemachine.View) { i = v.Imported() }); ferr != nil {
		return i, ferr
	}
	return i, nil
}

// HasLeftovers reports whether Tidy has rows of these slots to remove.
func (s *Store) HasLeftovers(first, last ident.Slot) (left bool) {
	return s.view(func(v *statemachine.View) { left = v.HasLeftovers(first, last) }) == nil && left
}

// MoveDigest returns the digest and size of all rows of the moving slots. Both swarms have the same result
// while the slots are frozen. Errors: Corrupt, Unavailable (the move has advanced).
func (s *Store) MoveDigest(number uint64) (sum [32]byte, bytes uint64, err error) {
	h := sha256.New()
	for cursor := []byte{}; cursor != nil; {
		var refused *fault.Error
		var rows, next []byte
		err := s.view(func(v *statemachine.View) {
			if v.Config().Move.Number != number {
				refused = fault.New(fault.Unavailable, "compute digest of slots", "they are no longer frozen")
			} else {
				rows, next, refused = v.Scan(cursor, statemachine.MaxPortion)
			}
		})
		if err != nil {
			return sum, 0, err
		}
		if refused != nil {
			return sum, 0, refused
		}
		h.Write(rows)
		bytes += uint64(len(rows))
		cursor = next
	}
	h.Sum(sum[:0])
	return sum, bytes, nil
}

// Mailboxes calls yield with each mailbox until it returns false. yield may use the store. Errors: Corrupt.
func (s *Store) Mailboxes(yield func(ident.MailboxID) bool) error {
	for after := (*ident.MailboxID)(nil); ; {
		var m ident.MailboxID
		var ok bool
		if err := s.view(func(v *statemachine.View) { m, ok = v.NextMailbox(after) }); err != nil {
			return err
		}
		if !ok || !yield(m) {
			return nil
		}
		after = &m
	}
}

// BytesPerSlot returns the average size of the slots that the swarm owns or is moving. Errors: Corrupt.
func (s *Store) BytesPerSlot() (uint64, error) {
	var bytes, slots uint64
	if err := s.view(func(v *statemachine.View) {
		config := v.Config()
		for slot := range ident.Slot(ident.SlotCount) {
			if config.Slots.Has(slot) || config.Move.Has(slot) {
				bytes += v.Slot(slot).Bytes
				slots++
			}
		}
	}); err != nil {
		return 0, err
	}
	return bytes / max(slots, 1), nil
}
