package envelope

import (
	"slices"
	"time"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// Limits of the repair of a group's log.
const (
	// RepairWindow is how long after a restore the members of a group may store its commits again.
	RepairWindow = 45 * 24 * time.Hour
	// MaxRepairBytes bounds the encoded commits of one repair, with their slots.
	MaxRepairBytes = 16 << 20
	// MaxRepairSets bounds the commits of one repair that have slots.
	MaxRepairSets = 128
	// MaxGrants bounds the capabilities of a Regrant: members, guests and links.
	MaxGrants = 1200
	// MaxWriters bounds the members that one commit admits to a group with own keys.
	MaxWriters = 16
)

// Repair stores the commits that a group's log has lost, all or none. They are staged in Source, a mailbox with the same hash
// slot, which the operation empties. Without a Source it confirms the commits that members have stored again.
type Repair struct {
	Source ident.MailboxID
}

// Regrant replaces a group's capabilities, provided that Head is the hash of its newest commit.
type Regrant struct {
	Head   [32]byte
	Grants []Delegate
}

func (Repair) kind() opKind  { return opRepair }
func (Regrant) kind() opKind { return opRegrant }

// Repairs reports whether the request has an operation or a namespace that is only for repairs.
func (r *Request) Repairs() bool {
	return slices.ContainsFunc(r.Ops, func(op Op) bool {
		return op.kind() == opRepair || op.kind() == opRegrant || slices.Contains(namespacesOf(op), Staged)
	})
}

// namespacesOf returns the namespaces that op names.
func namespacesOf(op Op) []Namespace {
	switch op := op.(type) {
	case Store:
		return []Namespace{op.Namespace}
	case RetrieveKey:
		return []Namespace{op.Namespace}
	case Has:
		return []Namespace{op.Namespace}
	case Delete:
		return []Namespace{op.Namespace}
	case DeleteBefore:
		return []Namespace{op.Namespace}
	case Retrieve:
		return op.Namespaces
	case Digest:
		return op.Namespaces
	case Delegate:
		return op.Namespaces
	}
	return nil
}

// StagedKey returns the key of part n of the commits in namespace Staged.
func StagedKey(n uint8) [KeySize]byte { return [KeySize]byte{KeySize - 1: n} }

// A KeptCommit is a commit with all that a repair needs.
type KeptCommit struct {
	Seq     Seq // its number before the loss
	Commit  []byte
	Slots   []Slot     // sorted by locator
	Writers [][32]byte // the own keys of the members that it admits
}

// Append appends the encoding of k to p: seq u64 | commit[u24] | u8 times key 32 | u16 times (locator 16 | sealed[u16]).
func (k *KeptCommit) Append(p []byte) []byte {
	b := cryptobyte.NewBuilder(p)
	b.AddUint64(uint64(k.Seq))
	b.AddUint24LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes(k.Commit) })
	b.AddUint8(uint8(len(k.Writers)))
	for _, key := range k.Writers {
		b.AddBytes(key[:])
	}
	b.AddUint16(uint16(len(k.Slots)))
	for _, s := range k.Slots {
		b.AddBytes(s.Locator[:])
		b.AddUint16LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes(s.Sealed) })
	}
	return b.BytesOrPanic()
}

// DecodeKeptCommits decodes the output of calls of Append. The results alias p. Errors: Invalid.
func DecodeKeptCommits(p []byte) (all []KeptCommit, err error) {
	for s := cryptobyte.String(p); !s.Empty(); {
		var k KeptCommit
		if !k.read(&s) {
			return nil, fault.New(fault.Invalid, "decode kept commits", "number %d is malformed", len(all))
		}
		all = append(all, k)
	}
	return all, nil
}

func (k *KeptCommit) read(s *cryptobyte.String) bool {
	var writers uint8
	if !s.ReadUint64((*uint64)(&k.Seq)) || !s.ReadUint24LengthPrefixed((*cryptobyte.String)(&k.Commit)) ||
		len(k.Commit) < CommitHeaderSize || !s.ReadUint8(&writers) || writers > MaxWriters {
		return false
	}
	for range writers {
		var key [32]byte
		if !s.CopyBytes(key[:]) {
			return false
		}
		k.Writers = append(k.Writers, key)
	}
	var slots uint16
	if !s.ReadUint16(&slots) {
		return false
	}
	for range slots {
		var slot Slot
		if !s.CopyBytes(slot.Locator[:]) || !s.ReadUint16LengthPrefixed((*cryptobyte.String)(&slot.Sealed)) {
			return false
		}
		k.Slots = append(k.Slots, slot)
	}
	return true
}

func encodeRegrant(b *cryptobyte.Builder, op Regrant) {
	b.AddBytes(op.Head[:])
	for _, d := range op.Grants {
		encodeDelegate(b, d)
	}
}

func decodeRegrant(p *cryptobyte.String) (Op, bool) {
	var op Regrant
	if !p.CopyBytes(op.Head[:]) {
		return nil, false
	}
	for !p.Empty() {
		next, ok := decodeCapability(p)
		d, isDelegate := next.(Delegate)
		if !ok || !isDelegate || len(op.Grants) == MaxGrants {
			return nil, false
		}
		op.Grants = append(op.Grants, d)
	}
	return op, true
}

func checkRegrant(op Regrant) *fault.Error {
	if len(op.Grants) > MaxGrants {
		return fault.New(fault.Invalid, "check operation", "%d capabilities, want at most %d", len(op.Grants), MaxGrants)
	}
	for _, d := range op.Grants {
		if err := checkDelegate(d); err != nil {
			return err
		}
	}
	return nil
}
