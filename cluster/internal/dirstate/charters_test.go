package dirstate

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

func ofThisRelease(n *directory.Node) { n.Announce(directory.CurrentProtocol) }

// upgradedTown returns three signers among five nodes of the current release.
func upgradedTown(t *testing.T) *town {
	w := newTown(t, 3, 5)
	for i := range 5 {
		apply(t, w.State, register(w.f, i, 2, ofThisRelease))
	}
	signAll(t, w.State, 0, 1)
	return w
}

// amends votes for a charter of the named keys. A name that begins with "x" can only export.
func (w *town) amends(signer uint8, key private.SigningKey, names ...string) Result {
	c := directory.Charter{Previous: w.Admins().Charter}
	if now := w.Signers(); now.Number > 0 {
		c.Sets = []directory.SignerSet{*now}
	}
	for _, name := range names {
		c.Keys = append(c.Keys, directory.AdminKey{Name: name, Key: keyOf(name).Public(), ExportOnly: name[0] == 'x'})
	}
	c.Votes = []directory.Signature{c.Vote(w.f.ID, signer, key)}
	return w.Apply(Encode(&Amend{Charter: c}))
}

// obeys reports whether an order of the named key counts. The order adds a join token.
func (w *town) obeys(name string) bool {
	w.serial++
	c := NewOperate(keyOf(name), &Order{Cluster: w.f.ID, Serial: w.serial, Verb: Admit,
		Ticket: Ticket{Key: keyOf(fmt.Sprint(w.serial)).Public(), Until: unixms.Time(begin).Add(time.Hour), Nodes: 1}})
	c.Now = begin
	return w.Apply(Encode(c)).Err == nil
}

// restarts replaces the state by its snapshot.
func (w *town) restarts(t *testing.T) {
	t.Helper()
	snapshot := w.Snapshot()
	w.State = New(w.f)
	if err := w.Restore(snapshot); err != nil || !bytes.Equal(w.Snapshot(), snapshot) {
		t.Fatalf("the snapshot does not restore the state: %v", err)
	}
}

func (w *town) wantVerified(t *testing.T) {
	t.Helper()
	if d, err := w.f.Verify(w.Signed()); err != nil || d.Charter != w.Admins().Charter {
		t.Fatalf("got %v, want a directory that verifies and names the charter", err)
	}
}

func TestAdminKeysAreAddedAndRevoked(t *testing.T) {
	w := upgradedTown(t)
	if r := w.amends(directory.AdminSigner, keyOf("bob"), "bob"); r.Err == nil {
		t.Fatal("a stranger has changed the keys")
	}
	w.amends(directory.AdminSigner, adminKey, "admin", "bob", "xport")
	if !w.obeys("admin") || !w.obeys("bob") || w.obeys("xport") {
		t.Error("want orders of admin and bob to count, and not those of the export key")
	}
	if r := w.amends(directory.AdminSigner, keyOf("xport"), "eve"); r.Err == nil {
		t.Error("the export key has changed the keys")
	}
	w.amends(directory.AdminSigner, keyOf("bob"), "bob")
	w.restarts(t)
	if got := w.Tickets(begin); len(got) != 0 {
		t.Errorf("got %d join tokens after a revocation, want none", len(got))
	}
	if w.obeys("admin") || !w.obeys("bob") || w.amends(directory.AdminSigner, adminKey, "admin").Err == nil {
		t.Error("want only bob's key to count")
	}
	signAll(t, w.State, 0, 1)
	w.wantVerified(t)
}

func TestMostSignersReplaceAllAdminKeys(t *testing.T) {
	w := upgradedTown(t)
	vote(t, w.State, w.f, 0, 0, 1, 3)
	vote(t, w.State, w.f, 1, 0, 1, 3)
	signAll(t, w.State, 0, 1)
	if r := w.amends(2, nodeKey(2), "eve"); r.Err == nil {
		t.Error("a former signer has voted")
	}
	w.amends(0, nodeKey(0), "first thought")
	w.amends(0, nodeKey(0), "carol")
	w.amends(0, nodeKey(0), "carol")
	w.amends(2, nodeKey(3), "eve")
	w.restarts(t)
	if got := len(w.Ballots()); got != 2 || w.obeys("carol") || w.obeys("eve") || !w.obeys("admin") {
		t.Fatalf("got %d ballots, want two without effect", got)
	}
	w.amends(1, nodeKey(1), "carol")
	if len(w.Ballots()) != 0 || !w.obeys("carol") || w.obeys("eve") || w.obeys("admin") {
		t.Error("want only carol's key to count, and no ballot left")
	}
	signAll(t, w.State, 0, 1)
	w.wantVerified(t)
}

func TestThiefCannotUseUpTheChangesThatARecoveryNeeds(t *testing.T) {
	w := upgradedTown(t)
	for i := range directory.MaxAdminCharters {
		if r := w.amends(directory.AdminSigner, adminKey, "admin", fmt.Sprint("key", i)); r.Err != nil {
			t.Fatal(r.Err)
		}
	}
	if r := w.amends(directory.AdminSigner, adminKey, "admin"); r.Err == nil || r.Err.Kind != fault.Limited {
		t.Errorf("got %v, want Limited", r.Err)
	}
	w.amends(0, nodeKey(0), "carol")
	w.amends(1, nodeKey(1), "carol")
	if !w.obeys("carol") {
		t.Error("the signers could not recover")
	}
}

func TestAdminKeysChangeOnlyAmongNodesThatCanFollow(t *testing.T) {
	w := newTown(t, 3, 4)
	for i := range 3 {
		apply(t, w.State, register(w.f, i, 2, ofThisRelease))
	}
	signAll(t, w.State, 0, 1)
	if r := w.amends(directory.AdminSigner, adminKey, "admin", "bob"); r.Err == nil || !errors.Is(r.Err, fault.ErrVersion) {
		t.Fatalf("with a node of an earlier release: got %v, want ErrVersion", r.Err)
	}
	w.misses(3)
	if r := w.amends(directory.AdminSigner, adminKey, "admin", "bob"); r.Err != nil {
		t.Fatalf("once that node is dead: %v", r.Err)
	}
	if w.joins(4, nil).Err == nil || w.joins(5, ofThisRelease).Err != nil {
		t.Error("want only a node of the current release to join")
	}
}

func TestSignersVoteForTheSetThatALaterKeyOrders(t *testing.T) {
	w := upgradedTown(t)
	w.amends(directory.AdminSigner, adminKey, "bob")
	orders := func(name string) Result {
		set := directory.SignerSet{Number: 1, Signers: hexKeys(0, 1, 4), T: 2}
		set.Votes = []directory.Signature{set.Vote(w.f.ID, directory.AdminSigner, keyOf(name))}
		return w.Apply(Encode(&Appoint{Set: set}))
	}
	if orders("admin").Err == nil || w.WantedSigners() != nil {
		t.Fatal("the revoked key has ordered signers")
	}
	orders("bob")
	w.restarts(t)
	if got := w.WantedSigners(); !slices.Equal(got, hexKeys(0, 1, 4)) || w.Signers().Number != 0 {
		t.Fatalf("got wanted signers %x in set %d, want those of the order, not appointed yet", got, w.Signers().Number)
	}
	vote(t, w.State, w.f, 0, 0, 1, 4)
	vote(t, w.State, w.f, 1, 0, 1, 4)
	signAll(t, w.State, 0, 4)
	w.wantVerified(t)
	if sets := w.Signed().Sets; len(sets) != 1 || w.f.CheckSets(sets) != nil {
		t.Errorf("got sets %v, want one that follows without the charters", sets)
	}
}
