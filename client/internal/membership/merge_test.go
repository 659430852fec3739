package membership

import (
	"bytes"
	"encoding/hex"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	_ "github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
)

// drawRecord draws from few values, so that two records often have the same entries.
func drawRecord(t *rapid.T) Record {
	small := func() byte { return rapid.ByteRange(0, 2).Draw(t, "number") }
	flag := func() bool { return rapid.Bool().Draw(t, "flag") }
	secret := func() []byte { return rapid.SampledFrom([][]byte{nil, {1}, {2}}).Draw(t, "secret") }
	text := func() string { return rapid.SampledFrom([]string{"", "a", "b"}).Draw(t, "text") }
	position := func() Position { return Position{uint32(small()), uint64(small())} }
	invitation := func(n byte) Invitation {
		return Invitation{ID: ID{n}, Serial: uint64(n), Head: uint64(n), Personal: n == 1, Secret: secret()}
	}
	r := Record{Term: Term{position(), Phase(rapid.IntRange(0, 5).Draw(t, "phase")), ident.GroupGeneration(small())}}
	for range small() {
		r.addOffer(Offer{invitation(small()), unixms.Time(small()), flag(), flag(), flag(), flag()})
	}
	for range small() {
		n := small()
		r.addAttempt(Attempt{ID: ID{n}, Number: uint32(small()), Invitation: invitation(n), Keys: secret(),
			By: ident.DeviceID{small()}, After: position(), Removal: unixms.Time(small()), Touched: unixms.Time(small()),
			NeedsAdmin: flag(), Delay: text(), Request: Request{ident.Generation(small()), secret(), flag()},
			Canceled: flag(), Withdrawn: flag(), Refused: flag(), Granted: uint64(small()), Left: flag(),
			Failure: text(), Closed: flag()})
	}
	return r
}

func TestMergeIsCommutativeAssociativeAndIdempotent(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		for range 20 {
			a, b, c := drawRecord(t), drawRecord(t), drawRecord(t)
			before := a.Encode()
			for law, sides := range map[string][2]Record{
				"commutative": {Merge(a, b), Merge(b, a)},
				"associative": {Merge(Merge(a, b), c), Merge(a, Merge(b, c))},
				"idempotent":  {Merge(a, a), a},
			} {
				if !reflect.DeepEqual(sides[0], sides[1]) {
					t.Fatalf("not %s: got %+v and %+v", law, sides[0], sides[1])
				}
			}
			if !bytes.Equal(a.Encode(), before) {
				t.Fatal("Merge changed its argument")
			}
		}
	})
}

func TestFactsAreOnlyAdded(t *testing.T) {
	l := Local{Device: ident.DeviceID{1}}
	facts := map[string]func(*Record){
		"Drop":      func(r *Record) { r.Drop(func(Offer) bool { return true }) },
		"Begin":     func(r *Record) { r.Begin(ID{9}, []byte{9}, Invitation{ID: ID{9}}, l, 1) },
		"NeedAdmin": func(r *Record) { r.NeedAdmin(ID{1}, "a") },
		"Touch":     func(r *Record) { r.Touch(ID{1}, 1) },
		"Fail":      func(r *Record) { r.Fail(ID{1}, "a") },
		"Decline":   func(r *Record) { r.Decline(l, 1) },
		"Refuse":    func(r *Record) { r.Refuse(1) },
		"Admit":     func(r *Record) { r.Admit(1) },
		"Grant":     func(r *Record) { r.Grant(1, ID{1}, 1) },
		"End":       func(r *Record) { r.End(1, TermRemoved, 1) },
		"Undo":      func(r *Record) { r.Undo(1) },
	}
	rapid.Check(t, func(t *rapid.T) {
		before := drawRecord(t)
		for name, add := range facts {
			after := before.Clone()
			add(&after)
			if merged := Merge(before, after); !reflect.DeepEqual(merged, after) {
				t.Fatalf("a sibling's old record undoes %s: got %+v, want %+v", name, merged, after)
			}
		}
	})
}

// The groups document keeps the greater bytes.
func TestEncodedTermsSortLikeTerms(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a, b := drawRecord(t).Term, drawRecord(t).Term
		got, want := DecodeTerm(greater(a.Encode(), b.Encode())), mergeTerms(a, b)
		if got.Position != want.Position || got.Phase != want.Phase {
			t.Fatalf("got %+v, want %+v", got, want)
		}
	})
}

func TestRecordsSurviveEncoding(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := drawRecord(t)
		if got, err := Decode(want.Encode()); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("got %+v, %v, want %+v", got, err, want)
		}
	})
}

func frozenRecord() (Record, string) {
	in := Invitation{ID: ID{1}, From: ident.AccountID{5}, Serial: 2, Head: 3, Generation: 4, Expires: 6, Direct: true,
		Secret: []byte{7}}
	r := Record{Term: Term{Position{1, 2}, TermLeft, 3}}
	r.Receive(Offer{Invitation: in, At: 8, ByContact: true, Closed: true})
	r.addAttempt(Attempt{ID: ID{9}, Number: 10, Invitation: in, Keys: []byte{11}, By: ident.DeviceID{12},
		After: Position{13, 14}, Removal: 15, Touched: 16, Granted: 17, Request: Request{18, []byte{19}, true},
		Canceled: true, Closed: true, Delay: "a", Failure: "b"})
	zeros := func(n int) string { return strings.Repeat("00", n) }
	invitation := "01" + zeros(31) + "05" + zeros(32) + "0000000000000002" + "0000000000000003" + "00000004" +
		"0000000000000006" + "02" + "000107"
	return r, "01" + "00000001" + "0000000000000002" + "04" + "00000003" +
		"01" + invitation + "0000000000000008" + "09" +
		"01" + "09" + zeros(31) + "0000000a" + invitation + "00010b" + "0c" + zeros(15) + "0000000d" + "000000000000000e" +
		"000000000000000f" + "0000000000000010" + "0000000000000011" + "00000012" + "000113" + "46" + "000161" + "000162"
}

func TestFrozenRecord(t *testing.T) {
	r, want := frozenRecord()
	if got := hex.EncodeToString(r.Encode()); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func FuzzDecode(f *testing.F) {
	r, _ := frozenRecord()
	f.Add(r.Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := Decode(b)
		if err != nil {
			if !errors.Is(err, fault.Corrupt) {
				t.Fatalf("got %v, want Corrupt", err)
			}
			return
		}
		r.Tidy(Local{}, 1)
		Next(r, Local{}, 1)
		if again, err := Decode(r.Encode()); err != nil || !bytes.Equal(again.Encode(), r.Encode()) {
			t.Fatalf("got %+v, %v, want %+v", again, err, r)
		}
	})
}

func TestFloodOfOffersDisplacesNoContactsAndStaysSmall(t *testing.T) {
	l := Local{Keep: time.Hour}
	var r Record
	offer := func(n byte) Offer {
		return Offer{At: unixms.Time(n), Invitation: Invitation{ID: ID{n}, From: ident.AccountID{n}, Serial: uint64(n),
			Head: uint64(n), Expires: 1000, Personal: true, Direct: true, Secret: make([]byte, 1536)}}
	}
	for n := byte(1); n <= 200; n++ {
		o := offer(n)
		o.ByContact = n == 100
		r.Receive(o)
		r.Begin(ID{n}, make([]byte, 97), o.Invitation, l, 1)
		r.SetRequest(ID{n}, Request{Body: make([]byte, maxField)})
		r.change(ID{n}, func(a *Attempt) { a.Canceled = true })
		r.Tidy(l, 1)
	}
	if v := Derive(r, l, 1); v.Status != Invited || v.Offer.ID != (ID{100}) {
		t.Errorf("got %+v, want the contact's offer", v)
	}
	if n := len(r.Encode()); n >= 1<<16 {
		t.Errorf("got %d bytes, want what fits in a copy", n)
	}
}

func TestSecretsAreErasedWhenTheyAreOfNoUse(t *testing.T) {
	const day = 24 * time.Hour
	in := Invitation{ID: ID{1}, Head: 2, Generation: 1, Personal: true, Direct: true, Secret: []byte("secret")}
	l := Local{Keep: 90 * day}
	var r Record
	r.Receive(Offer{Invitation: in})
	r.Begin(ID{2}, []byte("keys"), in, l, 0)
	stale := r.Clone()
	r.Grant(3, ID{2}, 0)
	l.Joined, l.Keys = 3, 1
	has := func(r Record, what string) bool { return bytes.Contains(r.Encode(), []byte(what)) }

	r = Merge(r, stale)
	r.Tidy(l, 0)
	if has(r, "keys") || !has(r, "secret") || has(r.ForSiblings(), "secret") {
		t.Errorf("got %+v, want only the invitation, for this device to use after a restore", r)
	}
	r.Tidy(l, unixms.Time(0).Add(InvitationLife+day))
	if has(r, "secret") {
		t.Errorf("got %+v, want no secret", r)
	}
}
