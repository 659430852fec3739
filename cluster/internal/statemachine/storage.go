package statemachine

import (
	"encoding/binary"
	"slices"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Table is one ordered table of the state. The numbers are part of the snapshot format.
type Table uint8

// The tables. Owner is the 5-byte number that a mailbox is interned as; integers are big-endian.
const (
	TableState Table = 1 // "clock", "config", "owner" -> value
	TableOwn   Table = 2 // slot u16 | mailbox 32 -> mailbox row
	TableName  Table = 3 // owner -> mailbox 32
	TableMail  Table = 4 // owner | namespace u16 | seq u64 -> envelope row
	TableKey   Table = 5 // owner | namespace u16 | key 16 -> seq u64
	// owner | hash 16 -> seq u64 | namespace u16 | until u64 (0: lives without an expiry)
	TableDup  Table = 6
	TableDue  Table = 7 // time u64 | owner | seq u64 -> hash 16; seq 0: the mailbox may be idle
	TablePast Table = 8 // owner | key 32 -> certificate (of a group: log) head when the key was superseded
	TableSlot Table = 9 // slot u16 -> digest 32 | count u64 | bytes u64 | mailboxes u64

	TableGroup    Table = 10 // owner -> group row
	TableGroupKey Table = 11 // owner | key 32 -> role of a current or former group key

	// number u64 -> mailbox 32 | table u8 | key without its owner: a changed row of an outgoing slot
	TableChange Table = 12

	// TableCount is one more than the highest table.
	TableCount = 13
)

// Reader is a consistent view of the tables. What it returns stays unchanged until the transaction ends.
//
// A damaged disk may have lost the bodies of envelopes, and commands must not wait until they are fetched again. So a command
// reads TableMail with NextKey, Header and Answer. The exceptions are access keys, device groups, key slots and staged
// commits, which a store keeps with its other tables.
type Reader interface {
	// Get returns the value under key, nil if there is none.
	Get(t Table, key []byte) []byte
	// Next returns the first row whose key is not below from; a nil key: there is none.
	Next(t Table, from []byte) (key, value []byte)
	// NextIn is Next restricted to a prefix. It does not read the following row, which may be large.
	NextIn(t Table, prefix, from []byte) (key, value []byte)
	// NextKey is NextIn without the value.
	NextKey(t Table, prefix, from []byte) []byte
	// Header returns the first MailHeader bytes of a row of TableMail and its whole size; nil if there is none.
	Header(key []byte) (header []byte, size int)
	// Answer is Get for a row of TableMail whose body affects only a response. A lost body reads as zeros, and the
	// owner of the Reader then withholds the response.
	Answer(key []byte) []byte
	// Fail marks the transaction as damaged, so that its results are discarded. A Reader that has failed
	// behaves as if rows were absent.
	Fail(err error)
}

// Tx is a transaction on the tables. It reads its own writes, and copies what it is given.
type Tx interface {
	Reader
	Put(t Table, key, value []byte)
	// Insert is Put for a key that is known to be new, such as one with a new sequence number. It skips the
	// lookup.
	Insert(t Table, key, value []byte)
	Delete(t Table, key []byte)
	// Save returns a function that gives a row its present value again, or deletes it if it has none.
	Save(t Table, key []byte) (restore func())
}

const (
	ownerSize = 5
	mailSize  = ownerSize + 2 + 8
)

type owner uint64

func (o owner) append(b []byte) []byte {
	return append(b, byte(o>>32), byte(o>>24), byte(o>>16), byte(o>>8), byte(o))
}

func ownerOf(b []byte) owner {
	return owner(b[0])<<32 | owner(b[1])<<24 | owner(b[2])<<16 | owner(b[3])<<8 | owner(b[4])
}

func (o owner) key() []byte { return o.append(nil) }

func mailKey(o owner, ns envelope.Namespace, seq envelope.Seq) []byte {
	b := o.append(make([]byte, 0, mailSize))
	b = binary.BigEndian.AppendUint16(b, uint16(ns))
	return binary.BigEndian.AppendUint64(b, uint64(seq))
}

func splitMailKey(k []byte) (o owner, ns envelope.Namespace, seq envelope.Seq, ok bool) {
	if len(k) != mailSize {
		return 0, 0, 0, false
	}
	return ownerOf(k), envelope.Namespace(binary.BigEndian.Uint16(k[ownerSize:])),
		envelope.Seq(binary.BigEndian.Uint64(
			k[ownerSize+2:])), true
}

func keyKey(o owner, ns envelope.Namespace, key [envelope.KeySize]byte) []byte {
	b := o.append(make([]byte, 0, ownerSize+2+envelope.KeySize))
	b = binary.BigEndian.AppendUint16(b, uint16(ns))
	return append(b, key[:]...)
}

func dupKey(o owner, h shortHash) []byte {
	return append(o.append(make([]byte, 0, ownerSize+len(h))), h[:]...)
}

func dueKey(at unixms.Time, o owner, seq envelope.Seq) []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, 8+ownerSize+8), uint64(at))
	return binary.BigEndian.AppendUint64(o.append(b), uint64(seq))
}

func pastKey(o owner, key [32]byte) []byte {
	return append(o.append(make([]byte, 0, ownerSize+32)), key[:]...)
}

// OwnKey returns the key of a mailbox in TableOwn.
func OwnKey(m ident.MailboxID) []byte { return append(slotKey(m.Slot()), m[:]...) }

func slotKey(s ident.Slot) []byte { return binary.BigEndian.AppendUint16(nil, uint16(s)) }

func hasPrefix(k []byte, o owner) bool { return len(k) >= ownerSize && ownerOf(k) == o }

// journal records the rows that a request overwrites, so that a failed request can be rolled back.
type journal struct {
	Tx
	keep bool // false: record nothing, the caller will not roll back
	undo []func()
	note func(t Table, key []byte) // called before a row changes; may be nil
}

func (j *journal) Put(t Table, key, value []byte) {
	j.beforeChange(t, key)
	j.Tx.Put(t, key, value)
}

func (j *journal) Insert(t Table, key, value []byte) {
	if j.note != nil {
		j.note(t, key)
	}
	if j.keep {
		j.undo = append(j.undo, func() { j.Tx.Delete(t, key) })
	}
	j.Tx.Insert(t, key, value)
}

func (j *journal) Delete(t Table, key []byte) {
	j.beforeChange(t, key)
	j.Tx.Delete(t, key)
}

func (j *journal) beforeChange(t Table, key []byte) {
	if j.note != nil {
		j.note(t, key)
	}
	if j.keep {
		j.undo = append(j.undo, j.Save(t, key))
	}
}

// rollback undoes the writes after mark.
func (j *journal) rollback(mark int) {
	for _, restore := range slices.Backward(j.undo[mark:]) {
		restore()
	}
	j.undo = j.undo[:mark]
}
