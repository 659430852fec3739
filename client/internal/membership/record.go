package membership

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"maps"
	"slices"

	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A Record holds an account's facts about one group. The zero Record has none. It contains secrets that lead to
// messages, so only its Term may be stored where the recovery phrase opens it.
type Record struct {
	Term     Term
	Offers   map[ID]Offer
	Attempts map[ID]Attempt
}

// An ID identifies an invitation by its SHA-256, and an attempt by its public signing key.
type ID [32]byte

func (id ID) compare(other ID) int { return bytes.Compare(id[:], other[:]) }

// A Position orders an account's memberships.
type Position struct {
	Epoch  uint32 // the number of admissions that followed a restore, after which the log reuses indexes
	Joined uint64 // the index of the admitting commit
}

func (p Position) compare(q Position) int {
	return cmp.Or(cmp.Compare(p.Epoch, q.Epoch), cmp.Compare(p.Joined, q.Joined))
}

// A Phase is the state of a term. It only advances.
type Phase uint8

// The phases. The log shows a departure as a removal, so TermLeft outranks TermRemoved.
const (
	TermNone   Phase = iota
	TermOpen         // the account is a member
	TermUndone       // a restore has taken the admission out of the log
	TermRemoved
	TermLeft
	TermDisbanded
)

// A Term is one membership of an account.
type Term struct {
	Position
	Phase Phase
	Past  ident.GroupGeneration // the first generation after it; 0: unknown
}

// Ended reports whether the account was removed or has left, or the group was disbanded.
func (t Term) Ended() bool { return t.Phase >= TermRemoved }

// Index returns the index of the admitting commit in the nodes' log, or 0 if that has none.
func (t Term) Index() uint64 {
	if t.Phase == TermUndone {
		return 0
	}
	return t.Joined
}

// An Invitation is a personal invitation or the target of a link.
type Invitation struct {
	ID         ID
	From       ident.AccountID
	Serial     uint64
	Head       uint64 // the length of the log when it was made
	Generation ident.GroupGeneration
	Expires    unixms.Time
	Personal   bool   // it admits only this account
	Direct     bool   // it admits without an admin
	Secret     []byte // the encoded groups.Invitation; nil once it is erased
}

// InvitationOf returns the facts of in.
func InvitationOf(in *groups.Invitation) Invitation {
	secret := in.Encode()
	return Invitation{ID: sha256.Sum256(secret), From: in.Inviter, Serial: in.Serial, Head: in.HeadIndex,
		Generation: in.Generation, Expires: in.NotAfter, Personal: in.Bound, Direct: in.Door, Secret: secret}
}

// An Offer is an invitation that came as a message. Anyone who knows the group's ID can forge one.
type Offer struct {
	Invitation
	At        unixms.Time // when it arrived
	ByContact bool
	ByAdmin   bool // the inviter is known as an admin from an earlier membership
	Automatic bool // it is accepted without the user
	Closed    bool // it was used, declined or dropped, or has failed
}

func (o Offer) trusted() bool { return o.ByContact || o.ByAdmin }

// An Attempt is one try to join with an invitation, or to rejoin without one. Keys are never used for a second attempt.
type Attempt struct {
	ID         ID
	Number     uint32     // above those of all attempts that its device knew
	Invitation Invitation // zero: a rejoin
	Keys       []byte     // the encoded groups.Keys; nil once they are erased

	By      ident.DeviceID
	After   Position    // the term when it began
	Removal unixms.Time // Local.Removal when it began
	Touched unixms.Time // when it began, or was last sent, canceled or granted

	NeedsAdmin bool
	Delay      string // why a self-join needs an admin after all
	Request    Request

	Canceled  bool   // the account no longer wants it
	Withdrawn bool   // the nodes have the withdrawal of its request
	Refused   bool   // an admin says that the term After has ended, which a device without keys cannot verify
	Granted   uint64 // the index of the commit that admitted its keys
	Left      bool   // it was granted although it was canceled, and a device has queued the departure
	Failure   string // why it cannot succeed
	Closed    bool   // nobody waits for it
}

func (a Attempt) rejoins() bool { return a.Invitation.ID == ID{} }

// A Request is a join request. All devices store the same bytes, so that the admins get it once.
type Request struct {
	Generation ident.Generation // of the account, whose certificate vouches for the keys
	Body       []byte
	Stored     bool
}

// Merge returns the union of a and b, with the maximum of each fact that both have. It reads no clock.
func Merge(a, b Record) Record {
	out := Record{Term: mergeTerms(a.Term, b.Term)}
	for _, r := range []Record{a, b} {
		for _, o := range r.Offers {
			out.addOffer(o)
		}
		for _, at := range r.Attempts {
			out.addAttempt(at)
		}
	}
	return out
}

func mergeTerms(a, b Term) Term {
	switch order := a.compare(b.Position); {
	case order > 0:
		return a
	case order < 0:
		return b
	}
	return Term{Position: a.Position, Phase: max(a.Phase, b.Phase), Past: max(a.Past, b.Past)}
}

func (r *Record) addOffer(o Offer) {
	if r.Offers == nil {
		r.Offers = map[ID]Offer{}
	}
	if old, ok := r.Offers[o.ID]; ok {
		o.Invitation = mergeInvitations(o.Invitation, old.Invitation)
		o.At = min(o.At, old.At)
		o.ByContact = o.ByContact || old.ByContact
		o.ByAdmin = o.ByAdmin || old.ByAdmin
		o.Automatic = o.Automatic || old.Automatic
		o.Closed = o.Closed || old.Closed
	}
	r.Offers[o.ID] = o
}

func (r *Record) addAttempt(a Attempt) {
	if r.Attempts == nil {
		r.Attempts = map[ID]Attempt{}
	}
	if old, ok := r.Attempts[a.ID]; ok {
		a = mergeAttempts(a, old)
	}
	r.Attempts[a.ID] = a
}

// mergeAttempts merges even the fields that never change, because two devices can decline the same invitation.
func mergeAttempts(a, b Attempt) Attempt {
	a.Number = max(a.Number, b.Number)
	a.Invitation = mergeInvitations(a.Invitation, b.Invitation)
	a.Keys = greater(a.Keys, b.Keys)
	a.By = ident.DeviceID(greater(a.By[:], b.By[:]))
	if a.After.compare(b.After) < 0 {
		a.After = b.After
	}
	a.Removal = max(a.Removal, b.Removal)
	a.Touched = max(a.Touched, b.Touched)
	a.NeedsAdmin = a.NeedsAdmin || b.NeedsAdmin
	a.Delay = max(a.Delay, b.Delay)
	a.Request = mergeRequests(a.Request, b.Request)
	a.Canceled = a.Canceled || b.Canceled
	a.Withdrawn = a.Withdrawn || b.Withdrawn
	a.Refused = a.Refused || b.Refused
	a.Granted = max(a.Granted, b.Granted)
	a.Left = a.Left || b.Left
	a.Failure = max(a.Failure, b.Failure)
	a.Closed = a.Closed || b.Closed
	return a
}

// mergeInvitations merges two copies of one invitation, which can differ only in whether the secret is erased.
func mergeInvitations(a, b Invitation) Invitation {
	a.Secret = greater(a.Secret, b.Secret)
	return a
}

func mergeRequests(a, b Request) Request {
	switch order := cmp.Or(cmp.Compare(a.Generation, b.Generation), bytes.Compare(a.Body, b.Body)); {
	case order > 0:
		return a
	case order < 0:
		return b
	}
	a.Stored = a.Stored || b.Stored
	return a
}

func greater(a, b []byte) []byte {
	if bytes.Compare(a, b) < 0 {
		return b
	}
	return a
}

// Clone returns a copy that shares only immutable bytes with r.
func (r Record) Clone() Record { return Merge(r, Record{}) }

// attempts returns the attempts, newest first.
func (r Record) attempts() []Attempt {
	return slices.SortedFunc(maps.Values(r.Attempts), func(a, b Attempt) int {
		return cmp.Or(cmp.Compare(b.Number, a.Number), b.ID.compare(a.ID))
	})
}

// offers returns the offers, oldest first.
func (r Record) offers() []Offer {
	return slices.SortedFunc(maps.Values(r.Offers), func(a, b Offer) int {
		return cmp.Or(cmp.Compare(a.At, b.At), a.ID.compare(b.ID))
	})
}
