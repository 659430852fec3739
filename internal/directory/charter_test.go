package directory

import (
	"errors"
	"fmt"
	"reflect"
	"testing"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/unixms"
)

// charter returns the successor of chain that lists the named keys. A name that begins with "x" can only export.
func charter(f *ClusterFile, chain []Charter, sets []SignerSet, names ...string) Charter {
	c := Charter{Previous: f.Admins(chain).Charter, Sets: sets}
	for _, name := range names {
		c.Keys = append(c.Keys, AdminKey{Name: name, Key: keyOf(name).Public(), ExportOnly: name[0] == 'x'})
	}
	return c
}

func byKey(f *ClusterFile, c Charter, key string) Charter {
	c.Votes = []Signature{c.Vote(f.ID, AdminSigner, keyOf(key))}
	return c
}

// bySigners signs c with the keys of voters, which have the first places in its set.
func bySigners(f *ClusterFile, c Charter, voters ...int) Charter {
	c.Votes = nil
	for i, v := range voters {
		c.Votes = append(c.Votes, c.Vote(f.ID, uint8(i), keyOf(fmt.Sprint("signer", v))))
	}
	return c
}

// appointed returns an admin-signed set of the first three signers.
func appointed(f *ClusterFile, number uint32, key string) SignerSet {
	s := set(f, number, []int{0, 1, 2}, nil, nil)
	s.Votes = []Signature{s.Vote(f.ID, AdminSigner, keyOf(key))}
	return s
}

// issued returns a directory of the newest set, which names the last of named and comes with chain.
func issued(t *testing.T, f *ClusterFile, named, chain []Charter, sets ...SignerSet) *Signed {
	d := testDirectory(f, uint64(f.Newest(sets).Number)*VersionsPerSet+7)
	d.Charter = f.Admins(named).Charter
	s := signedBy(t, d, 0, 1, 2)
	s.Charters, s.Sets = chain, sets
	return s
}

func TestAdminKeysChangeByAKeyOrByMostSigners(t *testing.T) {
	f := testFile(t, 3)
	old := appointed(f, 100, "admin")
	shared := []Charter{byKey(f, charter(f, nil, nil, "admin", "bob", "xport"), "admin")}
	then := func(c Charter) []Charter { return []Charter{shared[0], c} }
	revoked := then(byKey(f, charter(f, shared, []SignerSet{old}, "bob"), "bob"))
	recovery := charter(f, shared, []SignerSet{old}, "carol")
	recovered := then(bySigners(f, recovery, 0, 1))
	forged := set(f, 100, []int{0, 1, 7}, nil, nil)
	for name, c := range map[string]struct {
		signed *Signed
		want   fault.Kind
	}{
		"a second key appoints":           {issued(t, f, shared, shared, appointed(f, 100, "bob")), 0},
		"a set from before a revocation":  {issued(t, f, revoked, revoked, old), 0},
		"a charter that is not named yet": {issued(t, f, shared, revoked, old), 0},
		"two of three signers":            {issued(t, f, recovered, recovered, old, appointed(f, 200, "carol")), 0},

		"a revoked key appoints":     {issued(t, f, revoked, revoked, old, appointed(f, 200, "admin")), fault.Denied},
		"an export key appoints":     {issued(t, f, shared, shared, appointed(f, 100, "xport")), fault.Denied},
		"a key from before recovery": {issued(t, f, recovered, recovered, old, appointed(f, 200, "bob")), fault.Denied},
		"a withheld revocation":      {issued(t, f, revoked, shared, old), fault.Denied},
		"all charters withheld":      {issued(t, f, revoked, nil, old), fault.Denied},
		"signers before the charter": {issued(t, f, nil, revoked), fault.Denied},
		"an unchecked earlier set":   {issued(t, f, nil, revoked, set(f, 5, []int{0, 1, 2}, nil, nil)), fault.Denied},
		"another set of its number":  {issued(t, f, revoked, revoked, forged), fault.Stale},
		"one of three signers":       {issued(t, f, nil, then(bySigners(f, recovery, 0)), old), fault.Denied},
		"signers that nobody appointed": {issued(t, f, nil,
			then(bySigners(f, charter(f, shared, []SignerSet{forged}, "carol"), 0, 1)), forged), fault.Denied},
		"an export key amends": {issued(t, f, nil, then(byKey(f, charter(f, shared, nil, "eve"), "xport"))), fault.Denied},
		"a stranger amends":    {issued(t, f, nil, then(byKey(f, charter(f, shared, nil, "eve"), "eve"))), fault.Denied},
		"a charter replayed":   {issued(t, f, nil, append(revoked[:2:2], shared[0]), old), fault.Stale},
		"only export keys":     {issued(t, f, nil, then(byKey(f, charter(f, shared, nil, "xport"), "bob"))), fault.Invalid},
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := f.Verify(c.signed); (err == nil) != (c.want == 0) || err != nil && !errors.Is(err, c.want) {
				t.Errorf("got %v, want kind %v", err, c.want)
			}
		})
	}
}

func TestRevokedKeysAndFormerSignersCannotWinBackAVerifier(t *testing.T) {
	f := testFile(t, 3)
	now := appointed(f, 100, "admin")
	shared := []Charter{byKey(f, charter(f, nil, nil, "admin", "bob"), "admin")}
	revoked := []Charter{shared[0], byKey(f, charter(f, shared, nil, "bob"), "bob")}
	fork := []Charter{shared[0], byKey(f, charter(f, shared, []SignerSet{appointed(f, 200, "admin")}, "admin"), "admin")}
	byFounders := []Charter{shared[0], bySigners(f, charter(f, shared, nil, "eve"), 0, 1)}
	bySuccessors := []Charter{shared[0], bySigners(f, charter(f, shared, []SignerSet{now}, "eve"), 0, 1)}
	// restored returns the directory of a cluster that key has restored on some machines, within one minute.
	restored := func(at unixms.Time, chain []Charter, key string, machines ...int) *Signed {
		founding := set(f, 1000, machines, nil, nil)
		founding.Group = founding.Number
		founding.Votes = []Signature{founding.Vote(f.ID, AdminSigner, keyOf(key))}
		d := testDirectory(f, 1000*VersionsPerSet+7)
		d.Charter = f.Admins(chain).Charter
		d.Params.SetRestoredAt(at)
		s := signedBy(t, d, 0, 1, 2)
		s.Charters, s.Sets = chain, []SignerSet{founding}
		return s
	}
	first := restored(1, shared, "bob", 0, 1, 2)
	changed := restored(1, []Charter{shared[0], byKey(f, charter(f, shared, first.Sets, "bob"), "bob")}, "bob", 0, 1, 2)
	for name, c := range map[string]struct {
		have, next *Signed
		ok         bool
	}{
		"a second restore in that minute": {changed, restored(2, shared, "bob", 0, 1, 2), true},
		"the same on other machines":      {changed, restored(2, shared, "bob", 0, 1, 2, 3), true},
		"the same by the revoked key":     {changed, restored(2, shared, "admin", 0, 1, 2), false},
		"a second restore a minute later": {changed,
			issued(t, f, shared, shared, appointed(f, 1000, "bob"), appointed(f, 1100, "bob")), true},
		"the first restore, as it began": {changed, first, false},

		"a revocation": {issued(t, f, nil, nil), issued(t, f, revoked, revoked), true},
		"a restore by a valid key": {issued(t, f, revoked, revoked),
			issued(t, f, shared, shared, appointed(f, 1000, "bob")), true},
		"the present signers": {issued(t, f, shared, shared, now), issued(t, f, bySuccessors, bySuccessors, now), true},

		"a restore by the revoked key": {issued(t, f, revoked, revoked),
			issued(t, f, shared, shared, appointed(f, 1000, "admin")), false},
		"the first key without charters": {issued(t, f, revoked, revoked), issued(t, f, nil, nil, now), false},
		"a fork by the revoked key": {issued(t, f, revoked, revoked),
			issued(t, f, fork, fork, appointed(f, 200, "admin")), false},
		"the revocation dropped": {issued(t, f, shared, revoked), issued(t, f, shared, shared), false},
		"former signers": {issued(t, f, shared, shared, now),
			issued(t, f, byFounders, byFounders, appointed(f, 200, "eve")), false},
	} {
		t.Run(name, func(t *testing.T) {
			for _, s := range []*Signed{c.have, c.next} {
				if _, err := f.Verify(s); err != nil {
					t.Fatal(err)
				}
			}
			if err := f.CheckSuccession(c.have, c.next); (err == nil) != c.ok {
				t.Errorf("got %v, want accepted: %v", err, c.ok)
			}
		})
	}
}

func TestSuccessorCountsOnlyWithItsLink(t *testing.T) {
	f := testFile(t, 3)
	next := f.SucceededBy(keyOf("survivor").Public())
	signed := issued(t, f, nil, nil, appointed(f, 100, "survivor"))
	if _, err := f.Verify(signed); !errors.Is(err, ErrOtherAdmins) {
		t.Errorf("under the old file: got %v, want ErrOtherAdmins", err)
	}
	if _, err := next.Verify(signed); err != nil {
		t.Errorf("under the new file: %v", err)
	}
	if _, err := next.Verify(issued(t, f, nil, nil, appointed(f, 200, "admin"))); err == nil {
		t.Error("the first key still appoints signers under the new file")
	}
	if f.Link().Accept(next) == nil || next.Link().Accept(f) == nil || next.Link().Accept(next) != nil {
		t.Error("each link must accept its own file, and no other")
	}
}

func TestChartersTravelApart(t *testing.T) {
	f := testFile(t, 3)
	chain := []Charter{byKey(f, charter(f, nil, []SignerSet{appointed(f, 100, "admin")}, "bob", "xport"), "admin")}
	signed := issued(t, f, chain, chain, chain[0].Sets...)
	plain, charters := signed.EncodeApart()
	if plain[0] != signedVersion {
		t.Errorf("got format %d, want %d", plain[0], signedVersion)
	}
	apart, err := DecodeApart(plain, charters)
	if err != nil || !reflect.DeepEqual(apart, signed) {
		t.Errorf("apart: got %+v, %v, want %+v", apart, err, signed)
	}
	whole, err := DecodeSigned(signed.Encode())
	if err != nil || !reflect.DeepEqual(whole, signed) {
		t.Errorf("whole: got %+v, %v, want %+v", whole, err, signed)
	}
}
