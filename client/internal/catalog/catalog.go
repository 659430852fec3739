// Package catalog defines the format of an account's history backup: docs/internals/formats/devices.md, section 7.9.
//
// A backup is a tree of immutable objects, each under its own random key. The Index names pages, a page lists
// entries, and an Entry names an object with messages, names or a piece of a file. Replacing the Index therefore
// changes the backup atomically, and makes the objects that it no longer leads to unreadable.
//
// The package is pure.
package catalog

import (
	"encoding/binary"
	"slices"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

const version = 1

// Summary is the part of a backup that every device of the account can read.
type Summary struct {
	On       bool
	Switched unixms.Time // when the user last turned it on or off
	Saved    unixms.Time // of this version; always later than that of the one before
	Writer   ident.DeviceID
	From     unixms.Time // devices with a later history limit get no key
	At       unixms.Time // up to which it has all messages; 0: the first backup is not complete

	Messages, Files uint32
	Bytes           uint64

	MessagesLeft, FilesLeft uint32 // omitted for lack of space
	FilesAbsent             uint32 // omitted because the writer does not have them
}

// Encode returns the bytes of s.
func (s Summary) Encode() []byte { return appendFixed([]byte{version}, s) }

// DecodeSummary parses the output of Encode. Errors: Corrupt; Invalid with fault.ErrVersion.
func DecodeSummary(b []byte) (s Summary, err error) {
	const op = "read backup summary"
	if len(b) > 0 && b[0] > version {
		return s, fault.Mismatch(op, "it has version %d, want %d: upgrade this device", b[0], version)
	}
	if len(b) != 1+binary.Size(s) || b[0] != version {
		return s, fault.New(fault.Corrupt, op, "malformed")
	}
	_, err = binary.Decode(b[1:], binary.BigEndian, &s)
	return s, err
}

// An Era is a series of mailboxes, its volumes, which one seed controls. A new era begins when a device that knew the
// seed leaves the account.
type Era struct {
	ID      uint32 // random
	Seed    [32]byte
	Volumes uint32 // the number that may exist
}

// MaxVolumes bounds the volumes of an era.
const MaxVolumes = 1 << 17

// Keys returns the keys that sign the genesis of a volume and its later requests.
func (e Era) Keys(volume uint32) (mailbox, authority private.SigningKey) {
	return private.KeyOf(derive(e.Seed, labelMailbox, volume)).Signing(),
		private.KeyOf(derive(e.Seed, labelAuthority, volume)).Signing()
}

// Index is the root of a backup.
type Index struct {
	Eras  []Era // oldest first; while the backup is on, new objects go into the last
	Pages []Object
}

// Encode returns the bytes of x.
func (x Index) Encode() []byte {
	b := binary.BigEndian.AppendUint16(nil, uint16(len(x.Eras)))
	return appendFixed(appendFixed(b, x.Eras), x.Pages)
}

// DecodeIndex parses the output of Encode. Errors: Corrupt.
func DecodeIndex(b []byte) (x Index, err error) {
	bad := fault.New(fault.Corrupt, "read backup index", "malformed")
	if len(b) < 2 {
		return x, bad
	}
	end := 2 + int(binary.BigEndian.Uint16(b))*binary.Size(Era{})
	if end > len(b) {
		return x, bad
	}
	var okEras, okPages bool
	x.Eras, okEras = decodeAll(b[2:end], func(e Era) bool { return e.Volumes <= MaxVolumes })
	x.Pages, okPages = decodeAll(b[end:], func(o Object) bool { return o.valid() && o.Size <= maxPage })
	if !okEras || !okPages {
		return Index{}, bad
	}
	return x, nil
}

// Kind is the type of an Entry.
type Kind uint8

// The kinds of entries.
const (
	Part   Kind = 1 // the messages from the time From up to To, as compressed records of a history
	Names  Kind = 2 // the profiles of other accounts and the user's removals, likewise
	Extent Kind = 3 // the bytes of a sealed file from the offset From up to To
)

// End is the To of the newest part.
const End = 1 << 53

// ExtentSize is the size of every extent but a file's last.
const ExtentSize = 8 * bulkChunk

// Entry describes one object of a backup.
type Entry struct {
	Kind     Kind
	Object   Object
	From, To int64
	Subject  [16]byte // of an extent, the file's reference name; otherwise the sums of the records and of the removals
	Messages uint32
}

func (e Entry) valid() bool {
	if e.Kind == Extent && (e.From%ExtentSize != 0 || e.To-e.From != int64(e.Object.Size)) {
		return false
	}
	return e.Kind >= Part && e.Kind <= Extent && e.Object.valid() && 0 <= e.From && e.From <= e.To && e.To <= End
}

// PageEntries is the most entries that a page has. A change rewrites a page, and the index lists all.
const PageEntries = 64

// maxPage is above the size of a full page.
const maxPage = smallChunk

// EncodePage returns the bytes of a page.
func EncodePage(entries []Entry) []byte { return appendFixed(nil, entries) }

// DecodePage parses the output of EncodePage. Errors: Corrupt.
func DecodePage(b []byte) ([]Entry, error) {
	entries, ok := decodeAll(b, Entry.valid)
	if !ok {
		return nil, fault.New(fault.Corrupt, "read backup page", "malformed")
	}
	return entries, nil
}

func appendFixed(b []byte, v any) []byte {
	b, err := binary.Append(b, binary.BigEndian, v)
	if err != nil {
		panic("catalog: " + err.Error()) // only for a type without a fixed size
	}
	return b
}

// decodeAll decodes a sequence of fixed-size values, and reports whether all are valid.
func decodeAll[T any](b []byte, valid func(T) bool) ([]T, bool) {
	size := binary.Size(*new(T))
	if len(b)%size != 0 {
		return nil, false
	}
	all := make([]T, len(b)/size)
	if _, err := binary.Decode(b, binary.BigEndian, all); err != nil {
		return nil, false
	}
	return all, !slices.ContainsFunc(all, func(v T) bool { return !valid(v) })
}
