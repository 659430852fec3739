package statemachine

import (
	"bytes"
	"encoding/binary"
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Slots move between swarms as directed by the configurations of both. The configuration alone determines the
// state of a slot:
//
//	in Slots, in Move      outgoing: requests are served, and changed rows are recorded in TableChange
//	not in Slots, in Move  frozen: only Import changes its rows, until the directory has decided
//	not in Slots or Move   not owned: Tidy removes its remaining rows
//
// The destination fetches Portions from the source: first all rows in order, then those that changed in the
// meantime. Rows are sent without the owner number of their mailbox.

// Move describes the slots that are entering or leaving the swarm.
type Move struct {
	ID          uint64 // of the move; 0: none
	Number      uint64 // increases with each step of the move
	First, Last ident.Slot
	Out         bool // this swarm is the source
}

// Has reports whether a slot moves.
func (m *Move) Has(slot ident.Slot) bool { return m.ID != 0 && m.First <= slot && slot <= m.Last }

func (m *Move) append(b *cryptobyte.Builder) {
	b.AddUint64(m.ID)
	b.AddUint64(m.Number)
	b.AddUint16(uint16(m.First))
	b.AddUint16(uint16(m.Last))
	out := uint8(0)
	if m.Out {
		out = 1
	}
	b.AddUint8(out)
}

func (m *Move) read(s *cryptobyte.String) bool {
	var out uint8
	ok := s.ReadUint64(&m.ID) && s.ReadUint64(&m.Number) && s.ReadUint16((*uint16)(&m.First)) &&
		s.ReadUint16((*uint16)(&m.Last)) && s.ReadUint8(&out) && out <= 1 && m.ID != 0 &&
		m.First <= m.Last && m.Last < ident.SlotCount
	m.Out = out == 1
	return ok
}

// frozen reports whether the moving slots are frozen, so that both swarms must have the same rows.
func (c *Config) frozen() bool { return c.Move.ID != 0 && !c.Slots.Has(c.Move.First) }

// Import stores rows of a move in the destination swarm.
type Import struct {
	Stamp
	Move   uint64 // ID of the move
	Source uint64 // index in the source swarm's log at which the rows were read
	Done   uint64 // the move's Number, if these are the last rows; else 0
	Cursor []byte // start of the next portion
	Rows   []byte
}

// Tidy removes at most Max leftover rows of slots that the swarm does not own.
type Tidy struct {
	Stamp
	First, Last ident.Slot
	Max         uint32
}

func (c *Import) body(b *cryptobyte.Builder) {
	b.AddUint64(c.Move)
	b.AddUint64(c.Source)
	b.AddUint64(c.Done)
	b.AddUint8LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes(c.Cursor) })
	b.AddBytes(c.Rows)
}

func (c *Import) read(s *cryptobyte.String) bool {
	var cursor cryptobyte.String
	ok := s.ReadUint64(&c.Move) && s.ReadUint64(&c.Source) && s.ReadUint64(&c.Done) &&
		s.ReadUint8LengthPrefixed(&cursor)
	c.Cursor, c.Rows, *s = cursor, *s, nil
	return ok
}

func (c *Tidy) body(b *cryptobyte.Builder) {
	b.AddUint16(uint16(c.First))
	b.AddUint16(uint16(c.Last))
	b.AddUint32(c.Max)
}

// Imported is the progress of an import.
type Imported struct {
	Move, Source, Done uint64 // as in the last Import
	Cursor             []byte
}

// Imported returns the progress of the last import.
func (v *View) Imported() Imported { return decodeImported(v.r.Get(TableState, keyImport)) }

func decodeImported(p []byte) (i Imported) {
	if len(p) >= 24 {
		i = Imported{binary.BigEndian.Uint64(p), binary.BigEndian.Uint64(p[8:]),
			binary.BigEndian.Uint64(p[16:]),
			slices.Clone(p[24:])}
	}
	return i
}

// movedTables lists the tables that a move copies, in transfer order. The others are derived from them.
var movedTables = [...]Table{TableOwn, TableGroup, TableGroupKey, TablePast, TableKey, TableDup, TableMail}

// movedRow is a row in transfer between swarms.
type movedRow struct {
	box   ident.MailboxID
	table Table
	key   []byte // without the owner; none in TableOwn
	value []byte // in TableOwn without the owner; nil: there is no such row
}

// append writes mailbox 32 | table u8 | key u8 | there u8 | value u24.
func (r *movedRow) append(b []byte) []byte {
	b = append(append(b, r.box[:]...), byte(r.table), byte(len(r.key)))
	b = append(b, r.key...)
	if r.value == nil {
		return append(b, 0)
	}
	b = append(b, 1, byte(len(r.value)>>16), byte(len(r.value)>>8), byte(len(r.value)))
	return append(b, r.value...)
}

func (r *movedRow) read(s *cryptobyte.String) bool {
	var key, value cryptobyte.String
	var there uint8
	if !s.CopyBytes(r.box[:]) || !s.ReadUint8((*uint8)(&r.table)) || !slices.Contains(movedTables[:], r.table) {
		return false
	}
	if !s.ReadUint8LengthPrefixed(&key) || !s.ReadUint8(&there) || there > 1 {
		return false
	}
	if there == 1 && !s.ReadUint24LengthPrefixed(&value) {
		return false
	}
	r.key, r.value = key, nil
	if there == 1 {
		r.value = append([]byte{}, value...) // copy: the storage may use a slice's spare capacity
	}
	return true
}

// applyImport applies an Import atomically.
func (m *Machine) applyImport(c *Import) Result {
	refuse := func(kind fault.Kind, format string, args ...any) Result {
		return Result{Err: fault.New(kind, "import slots", format, args...)}
	}
	move := &m.config.Move
	switch {
	case move.ID != c.Move || move.Out || !m.config.frozen():
		return refuse(fault.Stale, "the swarm is not the destination of move %d", c.Move)
	case m.Imported().Move != c.Move && m.HasLeftovers(move.First, move.Last):
		return refuse(fault.Stale, "the swarm still has rows of these slots")
	}
	m.tx.keep = true
	defer func() { m.tx.keep, m.tx.undo = false, m.tx.undo[:0] }()
	for s := cryptobyte.String(c.Rows); !s.Empty(); {
		var r movedRow
		if !r.read(&s) || !move.Has(r.box.Slot()) || !m.put(&r) {
			m.tx.rollback(0)
			return refuse(fault.Invalid, "a row is malformed")
		}
	}
	state := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, c.Move), c.Source)
	state = append(binary.BigEndian.AppendUint64(state, c.Done), c.Cursor...)
	m.tx.Put(TableState, keyImport, state)
	return Result{Moved: c.Done != 0}
}

// put writes or deletes an imported row and updates the rows derived from it.
func (m *Machine) put(r *movedRow) bool {
	own := m.r.Get(TableOwn, OwnKey(r.box))
	if r.table == TableOwn {
		return m.putOwn(r, own)
	}
	if own == nil || r.table == TableGroup && len(r.key) != 0 {
		return false
	}
	o := ownerOf(own)
	key := append(o.key(), r.key...)
	ok := true
	switch r.table {
	case TableDup:
		old := m.r.Get(TableDup, key)
		ok = m.due(o, r.key, old, false) && m.due(o, r.key, r.value, true)
	case TableMail:
		old, size := m.r.Header(key)
		ok = m.count(r.box, key, old, size, -1) && m.count(r.box, key, r.value, len(r.value), 1)
	}
	if r.value == nil {
		m.tx.Delete(r.table, key)
	} else {
		m.tx.Put(r.table, key, slices.Clip(r.value)) // other rows share its backing array
	}
	return ok
}

// putOwn creates, updates or removes a mailbox.
func (m *Machine) putOwn(r *movedRow, own []byte) bool {
	if own != nil && r.value == nil {
		box, err := decodeMailbox(r.box, own) // its other rows may not have arrived yet
		if err != nil {
			return false
		}
		m.purge(box, 1<<31-1)
		return true
	}
	if r.value == nil {
		return true
	}
	var o owner
	if own != nil {
		o = ownerOf(own)
		old, err := decodeMailbox(r.box, own)
		if err != nil {
			return false
		}
		m.tx.Delete(TableDue, dueKey(old.idleAt, o, 0))
	} else {
		o = m.newOwner()
		m.tx.Put(TableName, o.key(), bytes.Clone(r.box[:]))
		m.addSlot(r.box, func(s *SlotState) { s.Mailboxes++ })
	}
	value := append(o.key(), r.value...)
	box, err := decodeMailbox(r.box, value)
	if err != nil {
		return false
	}
	m.tx.Put(TableDue, dueKey(box.idleAt, o, 0), []byte{})
	m.tx.Put(TableOwn, OwnKey(r.box), value)
	return true
}

// due adds or deletes the due row that belongs to a dup row. A nil row is ignored.
func (m *Machine) due(o owner, hash, row []byte, add bool) bool {
	if row == nil {
		return true
	}
	d, ok := decodeDup(row)
	if !ok || len(hash) != len(shortHash{}) {
		return false
	}
	switch k := dueKey(d.until, o, d.seq); {
	case d.until == unixms.Time(0):
	case add:
		m.tx.Put(TableDue, k, bytes.Clone(hash))
	default:
		m.tx.Delete(TableDue, k)
	}
	return true
}

// count adds an envelope to its slot's digest and counters, or subtracts it. row is at least the header of a row of size
// bytes; a nil one is ignored.
func (m *Machine) count(box ident.MailboxID, key, row []byte, size, sign int) bool {
	if row == nil {
		return true
	}
	_, ns, seq, placed := splitMailKey(key)
	e, ok := decodeHeader(row, size)
	if !ok || !placed {
		return false
	}
	digest := e.digest(box, ns, seq)
	m.addSlot(box, func(s *SlotState) { s.add(digest, sign, int64(sign)*int64(e.size())) })
	return true
}

// purge removes at most limit rows of a mailbox, the mailbox row last, and returns the number removed.
func (m *Machine) purge(box *mailbox, limit int) (n int) {
	for _, t := range movedTables[1:] {
		for ; ; n++ {
			k := m.r.NextKey(t, box.owner.key(), box.owner.key())
			if k == nil {
				break
			}
			if n == limit {
				return n
			}
			m.put(&movedRow{box: box.id, table: t, key: bytes.Clone(k[ownerSize:])})
		}
	}
	m.drop(box)
	return n + 1
}

// firstLeftover returns the first mailbox in the slots from first to last that the swarm no longer needs.
func (v *View) firstLeftover(first, last ident.Slot) (box ident.MailboxID, ok bool) {
	for slot := first; slot <= last; slot++ {
		k, _ := v.r.Next(TableSlot, slotKey(slot))
		if len(k) != 2 {
			return box, false
		}
		slot = ident.Slot(binary.BigEndian.Uint16(k))
		if slot > last {
			return box, false
		}
		move := &v.config.Move
		if v.config.Slots.Has(slot) || move.Has(slot) && (move.Out || v.Imported().Move == move.ID) {
			continue
		}
		if k, _ = v.r.Next(TableOwn, slotKey(slot)); len(k) == 34 {
			return ident.MailboxID(k[2:]), true
		}
	}
	return box, false
}

// HasLeftovers reports whether Tidy has something to remove.
func (v *View) HasLeftovers(first, last ident.Slot) bool {
	if k, _ := v.r.Next(TableChange, nil); k != nil && !v.config.Move.Out {
		return true
	}
	_, ok := v.firstLeftover(first, last)
	return ok
}

func (m *Machine) tidy(c *Tidy) (res Result) {
	limit := max(int(c.Max), 1)
	for !m.config.Move.Out && res.Expired < limit {
		k, _ := m.r.Next(TableChange, nil)
		if k == nil {
			break
		}
		m.tx.Delete(TableChange, bytes.Clone(k))
		res.Expired++
	}
	for res.Expired < limit {
		id, ok := m.firstLeftover(c.First, c.Last)
		if !ok {
			return res
		}
		box, err := decodeMailbox(id, m.r.Get(TableOwn, OwnKey(id)))
		if err != nil {
			m.r.Fail(err)
			return res
		}
		res.Expired += m.purge(box, limit-res.Expired)
	}
	res.More = true
	return res
}
