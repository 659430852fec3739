package admission

import (
	"bytes"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/fault"
)

// A delta has a list of edits for each list of a roster. Its records have the newest format that all nodes can read, so a
// change that raises the roster's version is as small as any other.

// deltaVersion returns the format of a delta that leads to r.
func (r *Roster) deltaVersion() uint8 { return max(invitersVersion, r.version()) }

// The kinds of edits. Each but editEnd is followed by the number of records to keep before it.
const (
	editEnd      = iota // keep the remaining records
	editDrop            // drop the number of records that follows
	editInsert          // insert the record that follows
	editWithdraw        // withdraw an invitation; a revocation does that to all of its user's
)

// record is a pointer to an element of one of a roster's lists.
type record[T any] interface {
	*T
	append(b *cryptobyte.Builder, version uint8)
	read(in *cryptobyte.String, version uint8) bool
}

// Delta returns the encoded difference with which Patch turns r into next.
func (r *Roster) Delta(next *Roster) []byte {
	var b cryptobyte.Builder
	version := next.deltaVersion()
	b.AddUint8(version)
	b.AddUint64(r.Serial)
	b.AddUint64(next.Serial)
	b.AddUint64(uint64(next.GraceUntil))
	appendEdits(&b, version, r.Users, next.Users, func(was, is *User) bool { return bytes.Compare(was.Key[:], is.Key[:]) >= 0 })
	// New invitations and guests are only appended.
	appendEdits(&b, version, r.Invitations, next.Invitations, func(was, is *Invitation) bool { return was.Key == is.Key })
	appendEdits(&b, version, r.guests, next.guests, func(_, _ *guest) bool { return false })
	appendEdits(&b, version, r.devices, next.devices, func(was, is *deviceKey) bool { return compareDeviceKeys(*was, *is) > 0 })
	if version >= stewardsVersion {
		appendEdits(&b, version, r.Orders, next.Orders, func(was, is *Order) bool { return was.Key == is.Key })
	}
	return b.BytesOrPanic()
}

// appendEdits writes the edits between two lists. Where they differ, insert chooses between inserting the new record
// and dropping the old one. It affects only the size.
func appendEdits[T comparable, P record[T]](b *cryptobyte.Builder, version uint8, from, to []T, insert func(was, is P) bool) {
	kept := uint32(0)
	edit := func(kind uint8) {
		b.AddUint8(kind)
		b.AddUint32(kept)
		kept = 0
	}
	for len(from) > 0 || len(to) > 0 {
		switch both := len(from) > 0 && len(to) > 0; {
		case both && from[0] == to[0]:
			kept++
			from, to = from[1:], to[1:]
		case both && withdrawn(from[0]) == to[0]:
			edit(editWithdraw)
			from, to = from[1:], to[1:]
		case len(from) == 0 || both && insert(&from[0], &to[0]):
			edit(editInsert)
			P(&to[0]).append(b, version)
			to = to[1:]
		default:
			n := 1
			for n < len(from) && (len(to) == 0 || from[n] != to[0] && !insert(&from[n], &to[0])) {
				n++
			}
			edit(editDrop)
			b.AddUint32(uint32(n))
			from = from[n:]
		}
	}
	b.AddUint8(editEnd)
}

// withdrawn returns a record after editWithdraw, which changes only invitations.
func withdrawn[T any](r T) T {
	if i, ok := any(&r).(*Invitation); ok {
		i.Withdrawn = true
	}
	return r
}

// Patch returns the newer roster to which a delta leads. It checks only sizes: pass the result of an untrusted delta
// through Encode and DecodeRoster before use. Errors: Invalid.
func (r *Roster) Patch(delta []byte) (*Roster, error) {
	in, next := cryptobyte.String(delta), *r
	var version uint8
	var base uint64
	ok := in.ReadUint8(&version) && version >= r.deltaVersion() && version <= adminsVersion &&
		in.ReadUint64(&base) && base == r.Serial && in.ReadUint64(&next.Serial) && next.Serial > base &&
		readTime(&in, &next.GraceUntil) && readEdits(&in, version, &next.Users, MaxUsers) &&
		readEdits(&in, version, &next.Invitations, MaxInvitations) && readEdits(&in, version, &next.guests, maxGuests) &&
		readEdits(&in, version, &next.devices, maxDeviceKeys)
	if version >= stewardsVersion {
		next.Stewarded = true
		ok = ok && readEdits(&in, version, &next.Orders, maxOrders)
	}
	next.attributed = version >= adminsVersion
	if !ok || !in.Empty() {
		return nil, fault.New(fault.Invalid, "patch roster", "the delta is malformed, or for another roster")
	}
	return &next, nil
}

// readEdits replaces a list with an edited copy of at most limit records.
func readEdits[T any, P record[T]](in *cryptobyte.String, version uint8, list *[]T, limit int) bool {
	var out []T
	var kind uint8
	for rest := *list; len(out) <= limit && in.ReadUint8(&kind); {
		if kind == editEnd {
			*list = rest
			if len(out) > 0 {
				*list = append(out, rest...)
			}
			return len(*list) <= limit
		}
		var keep, drop uint32
		if !in.ReadUint32(&keep) || keep > uint32(len(rest)) {
			return false
		}
		out, rest = append(out, rest[:keep]...), rest[keep:]
		var inserted T
		switch {
		case kind == editInsert && P(&inserted).read(in, version):
			out = append(out, inserted)
		case kind == editDrop && in.ReadUint32(&drop) && drop <= uint32(len(rest)):
			rest = rest[drop:]
		case kind == editWithdraw && len(rest) > 0:
			out, rest = append(out, withdrawn(rest[0])), rest[1:]
		default:
			return false
		}
	}
	return false
}
