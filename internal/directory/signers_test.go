package directory

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/fault"
)

// set returns the signers with the given numbers as a set, signed by the voters of the set before it; voter
// AdminSigner is the admin key.
func set(f *ClusterFile, number uint32, signers, voters, before []int) SignerSet {
	s := SignerSet{Number: number, T: uint8(Threshold(len(signers)))}
	for _, i := range signers {
		s.Signers = append(s.Signers, keyOf(fmt.Sprint("signer", i)).Public())
	}
	for _, v := range voters {
		key := keyOf("admin")
		if v != AdminSigner {
			key = keyOf(fmt.Sprint("signer", before[v]))
		}
		s.Votes = append(s.Votes, s.Vote(f.ID, uint8(v), key))
	}
	return s
}

var five = []int{0, 1, 2, 3, 4} // the signers of testFile(t, 5)

func TestSignersChangeByVotesOrByTheAdminKey(t *testing.T) {
	f, old := testFile(t, 5), five
	next := []int{0, 1, 2, 5, 6}
	voted := set(f, 1, next, []int{0, 1, 2, 3}, old)
	other := *f
	other.ID[0]++
	group := voted
	group.Group = 1
	group.Votes = nil
	for i := range 4 {
		group.Votes = append(group.Votes, group.Vote(f.ID, uint8(i), keyOf(fmt.Sprint("signer", i))))
	}
	twice := voted
	twice.Votes = []Signature{voted.Votes[0], voted.Votes[0], voted.Votes[1], voted.Votes[2]}
	admin := []int{AdminSigner}
	appointed := set(f, 100, next, admin, nil)
	third := set(f, 2, old, []int{0, 1, 3, 4}, next)
	for name, c := range map[string]struct {
		sets []SignerSet
		want fault.Kind
	}{
		"four of five":              {[]SignerSet{voted}, 0},
		"two changes":               {[]SignerSet{voted, third}, 0},
		"the admin key":             {[]SignerSet{appointed}, 0},
		"the admin key after votes": {[]SignerSet{voted, set(f, 100, old, admin, nil)}, 0},
		"votes after the admin key": {[]SignerSet{appointed, set(f, 101, old, []int{0, 1, 2, 3}, next)},
			0},
		"three of five":              {[]SignerSet{set(f, 1, next, []int{0, 1, 2}, old)}, fault.Denied},
		"one signer four times":      {[]SignerSet{twice}, fault.Denied},
		"voters of no set":           {[]SignerSet{set(f, 1, next, []int{0, 1, 2, 3}, next)}, fault.Denied},
		"the set between is missing": {[]SignerSet{third}, fault.Denied},
		"an older set replayed":      {[]SignerSet{voted, third, voted}, fault.Stale},
		"votes for an admin's number": {[]SignerSet{set(f, 100, next, []int{0, 1, 2, 3}, old)},
			fault.Denied},
		"the admin key for another's": {[]SignerSet{set(f, 1, next, admin, nil)}, fault.Denied},
		"votes beyond an admin's": {[]SignerSet{set(f, 101, next, []int{0, 1, 2, 3}, old)},
			fault.Denied},
		"votes for another Raft group": {[]SignerSet{group}, fault.Denied},
		"signed for another cluster": {[]SignerSet{set(&other, 1, next, []int{0, 1, 2, 3}, old)},
			fault.Denied},
		"half of the signers": {[]SignerSet{{Number: 1, Signers: make([]HexKey, 2), T: 1}},
			fault.Invalid},
		"too many": {make([]SignerSet, MaxSets+1), fault.Invalid},
	} {
		err := f.CheckSets(c.sets)
		if got := fault.KindOf(err); (err == nil) != (c.want == 0) || err != nil && got != c.want {
			t.Errorf("%s: got %v, want kind %v", name, err, c.want)
		}
	}
}

// Signers that left can do nothing to who has seen a version of the set after theirs, whatever their number.
func TestEachSetSignsItsOwnVersions(t *testing.T) {
	f, old := testFile(t, 5), five
	next := []int{0, 5, 6}
	sets := []SignerSet{set(f, 1, next, []int{0, 1, 2, 3}, old)}
	at := func(version uint64, sets []SignerSet, signers map[uint8]int) *Signed {
		body, err := testDirectory(f, version).Encode()
		if err != nil {
			t.Fatal(err)
		}
		s := &Signed{Sets: sets, Body: body}
		for i := range uint8(MaxSigners) {
			if n, ok := signers[i]; ok {
				s.Signatures = append(s.Signatures, Signature{i, Sign(keyOf(fmt.Sprint("signer", n)), body)})
			}
		}
		return s
	}
	founders := map[uint8]int{0: 0, 1: 1, 2: 2, 3: 3}
	for name, c := range map[string]struct {
		signed *Signed
		ok     bool
	}{
		"founders":                        {at(7, nil, founders), true},
		"founders, the next set is known": {at(7, sets, founders), true},
		"the next set":                    {at(VersionsPerSet, sets, map[uint8]int{0: 0, 1: 5}), true},
		"founders after their time":       {at(VersionsPerSet, sets, founders), false},
		"the next set before its time":    {at(7, sets, map[uint8]int{0: 0, 1: 5, 2: 6}), false},
		"a set that is not shown":         {at(VersionsPerSet, nil, founders), false},
	} {
		again, err := DecodeSigned(c.signed.Encode())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.Verify(again); (err == nil) != c.ok || err != nil && !errors.Is(err, fault.Denied) {
			t.Errorf("%s: got %v, want accepted: %v", name, err, c.ok)
		}
	}
}

func TestOnlyNeededSetsTravel(t *testing.T) {
	sets := []SignerSet{{Number: 1}, {Number: 100}, {Number: 101}, {Number: 200}}
	for version, want := range map[uint64]int{5: 4, VersionsPerSet: 4, 100 * VersionsPerSet: 3,
		101 * VersionsPerSet: 3, 200*VersionsPerSet + 9: 1} {
		if got := Needed(sets, version); len(got) != want {
			t.Errorf("version %d: got %d sets, want %d", version, len(got), want)
		}
	}
}

func FuzzReadSets(f *testing.F) {
	cf, old := testFile(f, 5), five
	var b cryptobyte.Builder
	AppendSets(&b, []SignerSet{set(cf, 1, []int{0, 5, 6}, []int{0, 1, 2, 3}, old)})
	f.Add(b.BytesOrPanic())
	f.Fuzz(func(t *testing.T, b []byte) {
		in := cryptobyte.String(b)
		var sets []SignerSet
		if !ReadSets(&in, &sets) {
			return
		}
		_ = cf.CheckSets(sets)
		var again cryptobyte.Builder
		AppendSets(&again, sets)
		if !bytes.Equal(again.BytesOrPanic(), b[:len(b)-len(in)]) {
			t.Error("another encoding of the same sets is accepted")
		}
	})
}
