package admission

import (
	"bytes"
	"crypto/sha256"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A page of entries.
const (
	PageEntries = 256
	MaxPage     = PageEntries * (2*32 + 2*8 + 5 + 2 + MaxText) // bytes
)

// An Entry is the part of a User that stewards see.
type Entry struct {
	Key, InvitedBy  Key
	Label           string
	JoinedAt, SetAt unixms.Time
	Invited         bool // the user came by an invitation
	CanInvite       bool
	Steward         bool
	Revoked         bool
	Undoable        bool
}

func (u *User) entry() Entry {
	return Entry{Key: u.Key, InvitedBy: u.InvitedBy, Label: u.Label, JoinedAt: u.JoinedAt, SetAt: u.SetAt,
		Invited: u.Via != Key{}, CanInvite: u.CanInvite, Steward: u.Steward, Revoked: u.RevokedAt != 0, Undoable: u.Undoable}
}

func (e *Entry) flags() []*bool {
	return []*bool{&e.Invited, &e.CanInvite, &e.Steward, &e.Revoked, &e.Undoable}
}

func (e Entry) append(b *cryptobyte.Builder) {
	b.AddBytes(e.Key[:])
	b.AddBytes(e.InvitedBy[:])
	b.AddUint64(uint64(e.JoinedAt))
	b.AddUint64(uint64(e.SetAt))
	for _, flag := range e.flags() {
		appendFlag(b, *flag)
	}
	appendText(b, e.Label)
}

func (e *Entry) read(in *cryptobyte.String) bool {
	ok := in.CopyBytes(e.Key[:]) && in.CopyBytes(e.InvitedBy[:]) && readTime(in, &e.JoinedAt) && readTime(in, &e.SetAt)
	for _, flag := range e.flags() {
		ok = ok && readFlag(in, flag)
	}
	return ok && readText(in, &e.Label)
}

func (e Entry) digest(p directory.Params) [32]byte {
	var b cryptobyte.Builder
	b.AddUint64(uint64(p.RestoredAt()))
	e.append(&b)
	return sha256.Sum256(b.BytesOrPanic())
}

// Order returns a steward's order about the user of e, and the entry that follows from it. The order is valid only for
// exactly this entry, so a node that has shown a false one gains nothing, and only until the cluster is restored.
func (e Entry) Order(verb Verb, steward Key, d *directory.Directory, now unixms.Time) (Change, Entry) {
	c := Change{Verb: verb, Cluster: d.Cluster, Subject: e.Key, Time: now, Steward: steward, Digest: e.digest(d.Params)}
	after := e
	if verb == Remove || verb == Readmit {
		after.Revoked = verb == Remove
		after.Undoable = verb == Remove
	} else {
		after.CanInvite = verb == Allow
	}
	if after != e {
		after.SetAt++
	}
	return c, after
}

// Page returns the encoded entries of up to PageEntries users whose keys follow after. It omits those who have returned
// their invitations.
func (r *Roster) Page(after Key) []byte {
	var b cryptobyte.Builder
	at, listed := r.find(after)
	if listed {
		at++
	}
	for n := 0; at < len(r.Users) && n < PageEntries; at++ {
		if u := &r.Users[at]; !u.Left() {
			u.entry().append(&b)
			n++
		}
	}
	return b.BytesOrPanic()
}

// AppendPage appends the entries of a page to those of the pages before it. Errors: Invalid.
func AppendPage(all []Entry, page []byte) ([]Entry, error) {
	for in := cryptobyte.String(page); !in.Empty(); {
		var e Entry
		if !e.read(&in) || len(all) >= MaxUsers || len(all) > 0 && bytes.Compare(all[len(all)-1].Key[:], e.Key[:]) >= 0 {
			return nil, fault.New(fault.Invalid, "read users", "the node's answer is malformed")
		}
		all = append(all, e)
	}
	return all, nil
}

// LabelsOf is Roster.Labels for entries.
func LabelsOf(entries []Entry) map[Key]string {
	var r Roster
	for _, e := range entries {
		u := User{Key: e.Key, Label: e.Label}
		if e.Revoked {
			u.RevokedAt = 1
		}
		r.Users = append(r.Users, u)
	}
	return r.Labels()
}
