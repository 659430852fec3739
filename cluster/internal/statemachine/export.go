package statemachine

import (
	"encoding/binary"
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// Portion is a batch of the rows of a move.
type Portion struct {
	Rows   []byte
	Cursor []byte // start of the next portion
	Last   bool   // no more rows at present
	Frozen uint64 // the step of the move in which no more rows can follow; 0: more may follow
}

const (
	// MaxPortion is the size limit of a portion, excluding its last row.
	MaxPortion  = 192 << 10
	portionRows = 1000
)

// A cursor is scanning | key in TableOwn u8 | index in movedTables u8 | key, or changing | number u64.
const (
	scanning byte = 0
	changing byte = 1
)

// Export returns rows of the outgoing slots, starting at a cursor or, if that is empty, at the beginning. A maxBytes
// other than 0 lowers MaxPortion.
// Errors: Unavailable (this replica does not know of the move), Invalid.
func (v *View) Export(move uint64, cursor []byte, maxBytes int) (Portion, *fault.Error) {
	maxBytes = limit(maxBytes, MaxPortion)
	m := &v.config.Move
	if m.ID != move || !m.Out {
		return Portion{}, fault.New(fault.Unavailable, "export slots", "this replica has not reached "+
			"move %d", move)
	}
	if len(cursor) == 0 || cursor[0] == scanning {
		rows, next, err := v.Scan(cursor, maxBytes)
		if next == nil {
			next = append([]byte{changing}, 0, 0, 0, 0, 0, 0, 0, 0)
		}
		return Portion{Rows: rows, Cursor: next}, err
	}
	if len(cursor) != 9 {
		return Portion{}, errCursor()
	}
	p := v.changes(binary.BigEndian.Uint64(cursor[1:]), maxBytes)
	if v.config.frozen() {
		p.Frozen = m.Number
	}
	return p, nil
}

func errCursor() *fault.Error {
	return fault.New(fault.Invalid, "export slots", "the cursor is malformed")
}

// Scan returns rows of the moving slots in order, starting at a cursor, and the next cursor, which is nil at
// the end. Swarms with the same rows return the same sequence of bytes.
func (v *View) Scan(cursor []byte, maxBytes int) (rows, next []byte, _ *fault.Error) {
	own, table, key := slotKey(v.config.Move.First), 0, []byte(nil)
	if len(cursor) > 0 {
		s := cryptobyte.String(cursor[1:])
		var k cryptobyte.String
		var t uint8
		if !s.ReadUint8LengthPrefixed(&k) || !s.ReadUint8(&t) || int(t) >= len(movedTables) {
			return nil, nil, errCursor()
		}
		own, table, key = slices.Clone(k), int(t), slices.Clone(s)
	}
	var o owner // 0: not looked up yet
	for count := 0; ; count++ {
		if len(rows) >= maxBytes || count >= portionRows {
			next = append(append([]byte{scanning, byte(len(own))}, own...), byte(table))
			return rows, append(next, key...), nil
		}
		if table == 0 {
			k, value := v.r.Next(TableOwn, own)
			if len(k) != 34 || !v.config.Move.Has(ident.Slot(binary.BigEndian.Uint16(k))) {
				return rows, nil, nil
			}
			own, o, table = slices.Clone(k), ownerOf(value), 1
			r := movedRow{box: ident.MailboxID(own[2:]), table: TableOwn, value: value[ownerSize:]}
			rows = r.append(rows)
			continue
		}
		if o == 0 { // the portion begins within a mailbox
			value := v.r.Get(TableOwn, own)
			// If the mailbox was deleted, TableChange records that. A cursor may also name one that does not move.
			if value == nil || !v.config.Move.Has(ident.Slot(binary.BigEndian.Uint16(own))) {
				own, table, key = append(own, 0), 0, nil
				continue
			}
			o = ownerOf(value)
		}
		k, value := v.r.NextIn(movedTables[table], o.key(), append(o.key(), key...))
		switch {
		case k != nil:
			r := movedRow{box: ident.MailboxID(own[2:]), table: movedTables[table], key: k[ownerSize:],
				value: value}
			rows = r.append(rows)
			key = append(slices.Clone(k[ownerSize:]), 0)
		case table+1 < len(movedTables):
			table, key = table+1, nil
		default:
			own, table, key = append(own, 0), 0, nil
		}
	}
}

// changes returns the current values of the rows changed after the given change number. Each mailbox's TableOwn row
// precedes its other rows.
func (v *View) changes(after uint64, maxBytes int) (p Portion) {
	seen := make(map[string]bool)
	for count := 0; ; count++ {
		k, change := v.r.Next(TableChange, binary.BigEndian.AppendUint64(nil, after+1))
		if len(k) != 8 || len(change) < 33 {
			p.Last = true
			break
		}
		if len(p.Rows) >= maxBytes || count >= portionRows {
			break
		}
		after = binary.BigEndian.Uint64(k)
		r := movedRow{box: ident.MailboxID(change[:32]), table: Table(change[32]),
			key: slices.Clone(change[33:])}
		if seen[string(change)] || !v.config.Move.Has(r.box.Slot()) { // or left from an earlier move
			continue
		}
		seen[string(change)] = true
		own := v.r.Get(TableOwn, OwnKey(r.box))
		head := movedRow{box: r.box, table: TableOwn}
		if id := string(r.box[:]) + string(byte(TableOwn)); !seen[id] || r.table == TableOwn {
			seen[id] = true
			if own != nil {
				head.value = own[ownerSize:]
			}
			p.Rows = head.append(p.Rows)
		}
		if own == nil || r.table == TableOwn {
			continue
		}
		r.value = v.r.Get(r.table, append(ownerOf(own).key(), r.key...))
		p.Rows = r.append(p.Rows)
	}
	p.Cursor = binary.BigEndian.AppendUint64([]byte{changing}, after)
	return p
}

// changeTracker records changes to outgoing slots.
type changeTracker struct {
	owner owner // owner of the last changed row
	box   ident.MailboxID
	in    bool   // box is in an outgoing slot
	last  uint64 // number of the last change
}

// watchLeaving starts recording changes if there is an outgoing move, and stops otherwise.
func (m *Machine) watchLeaving() {
	m.tx.note, m.leaver = nil, changeTracker{}
	if !m.config.Move.Out {
		return
	}
	if p := m.r.Get(TableState, keyChange); len(p) == 8 {
		m.leaver.last = binary.BigEndian.Uint64(p)
	}
	m.tx.note = m.noteChange
}

func (m *Machine) noteChange(t Table, key []byte) {
	l := &m.leaver
	switch {
	case !slices.Contains(movedTables[:], t):
		return
	case t == TableOwn:
		l.owner, l.box, key = 0, ident.MailboxID(key[2:]), nil
		l.in = m.config.Move.Has(l.box.Slot())
	case ownerOf(key) != l.owner:
		id := m.r.Get(TableName, key[:ownerSize])
		if len(id) != 32 {
			return
		}
		l.owner, l.box = ownerOf(key), ident.MailboxID(id)
		l.in = m.config.Move.Has(l.box.Slot())
		key = key[ownerSize:]
	default:
		key = key[ownerSize:]
	}
	if !l.in {
		return
	}
	l.last++
	number := binary.BigEndian.AppendUint64(nil, l.last)
	m.tx.Tx.Put(TableChange, number, append(append(l.box[:], byte(t)), key...))
	m.tx.Tx.Put(TableState, keyChange, number)
}

// Scanned reports whether an Export cursor has passed all rows, so that only changes follow.
func Scanned(cursor []byte) bool { return len(cursor) > 0 && cursor[0] == changing }
