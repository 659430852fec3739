package statemachine

import (
	"bytes"
	"encoding/binary"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/sealedfile"
)

// searchRows bounds the rows that one call of FindFiles visits.
const searchRows = 8192

// FileCursor is a position in the search for files: slot u16 | mailbox 32 | hash 16. It stays valid when the slot
// moves to another swarm. The zero value is the beginning.
type FileCursor [cursorHash + len(shortHash{})]byte

// cursorHash is the offset of the hash in a FileCursor.
const cursorHash = 2 + len(ident.MailboxID{})

// CursorAt returns the position at which a slot begins. That of ident.SlotCount is the end.
func CursorAt(slot ident.Slot) (c FileCursor) {
	copy(c[:], slotKey(slot))
	return c
}

// Slot returns the slot in which c lies.
func (c FileCursor) Slot() ident.Slot { return ident.Slot(binary.BigEndian.Uint16(c[:])) }

// Before reports whether c precedes o.
func (c FileCursor) Before(o FileCursor) bool { return bytes.Compare(c[:], o[:]) < 0 }

// FoundFiles is one batch of the chunks that an order covers.
type FoundFiles struct {
	Chunks []Chunk
	Files  uint64 // first chunks among them
	Bytes  uint64 // as quotas count them
	Next   FileCursor
}

// FindFiles returns the next batch of chunks that o covers, up to slot last. Errors: WrongSwarm (the slot of from is
// frozen or in another swarm).
func (v *View) FindFiles(o *directory.FileOrder, from FileCursor, last ident.Slot) (FoundFiles, *fault.Error) {
	end := from.Slot()
	for end <= last && end < ident.SlotCount && v.config.Slots.Has(end) {
		end++
	}
	if end == from.Slot() {
		return FoundFiles{}, fault.New(fault.WrongSwarm, "find files", "slot %d is moving to another swarm", end)
	}
	s := fileSearch{View: v, order: o}
	for next := from[:cursorHash]; ; {
		k, _ := v.r.Next(TableOwn, next)
		s.found.Next = FileCursor{}
		copy(s.found.Next[:], k)
		if len(k) != cursorHash || s.found.Next.Slot() >= end {
			s.found.Next = CursorAt(end)
			return s.found, nil
		}
		if s.found.Next.Before(from) {
			s.found.Next = from
		}
		if s.exhausted() || !s.searchMailbox(ident.MailboxID(k[2:])) {
			return s.found, nil
		}
		next = keyAfter(k)
	}
}

// fileSearch is the state of one call of FindFiles.
type fileSearch struct {
	*View
	order       *directory.FileOrder
	found       FoundFiles
	rows, blobs int // read so far
}

func (s *fileSearch) exhausted() bool { return s.rows >= searchRows || s.blobs >= maxChunks }

// searchMailbox advances the cursor through a mailbox, and reports whether it has reached the end. It follows the dup
// rows, which rule out permanent and older blobs without a read of their bodies.
func (s *fileSearch) searchMailbox(id ident.MailboxID) (done bool) {
	s.rows++
	box := s.mailbox(id)
	if box == nil || box.head(envelope.Blobs).count == 0 {
		return true
	}
	hash := s.found.Next[cursorHash:]
	for next := dupKey(box.owner, shortHash(hash)); ; s.rows++ {
		k, p := s.r.NextIn(TableDup, box.owner.key(), next)
		if k == nil {
			return true
		}
		copy(hash, k[ownerSize:])
		if s.exhausted() {
			return false
		}
		// A blob's sequence number is at least the time at which it was stored.
		if d, _ := decodeDup(p); d.ns == envelope.Blobs && d.until != 0 && d.seq >= envelope.Seq(s.order.From) {
			s.examine(box, d.seq)
		}
		next = keyAfter(k)
	}
}

func (s *fileSearch) examine(box *mailbox, seq envelope.Seq) {
	s.blobs++
	e, ok := s.header(box.owner, envelope.Blobs, seq)
	if !ok || !covers(s.order, &e) {
		return
	}
	s.found.Chunks = append(s.found.Chunks, Chunk{box.id, seq})
	s.found.Bytes += e.size()
	if e.key == sealedfile.ChunkKey(0) {
		s.found.Files++
	}
}

// keyAfter returns the lowest key above k.
func keyAfter(k []byte) []byte { return append(bytes.Clone(k), 0) }
