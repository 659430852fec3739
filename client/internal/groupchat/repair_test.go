package groupchat

import (
	"crypto/rand"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/onetime"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// A hoard is what a modified client keeps of a group beyond its removal.
type hoard struct {
	state   *groups.State
	commits []envelope.KeptCommit
}

func (d *device) kept(id ident.GroupID) []store.KeptCommit {
	return core.Load(d.core, func(tx *store.Tx) []store.KeptCommit { return tx.KeptCommits(id, 0) })
}

func (d *device) hoard(t *testing.T, id ident.GroupID) *hoard {
	t.Helper()
	time.Sleep(5 * time.Second)
	h := &hoard{state: d.state(t, id)}
	for _, k := range d.kept(id) {
		h.commits = append(h.commits, k.KeptCommit)
	}
	return h
}

// forgeJoin appends a join that no invitation allows. The write key of the generation signs it.
func (h *hoard) forgeJoin(t *testing.T) {
	t.Helper()
	last := h.commits[len(h.commits)-1].Commit
	c, err := envelope.DecodeCommit(last)
	ok(t, "decode commit", err)
	c.Index++
	c.Kind, c.PrevHash, c.SlotsRoot, c.Body = envelope.CommitJoin, envelope.CommitHash(last), [32]byte{}, make([]byte, 300)
	c.Signature = h.state.RepairKey().Signing().Sign(c.SignedBytes(h.state.MailboxID()))
	h.commits = append(h.commits, envelope.KeptCommit{Commit: c.Encode()})
}

// replay stores the commits of a hoard as a repair.
func (d *device) replay(t *testing.T, h *hoard) {
	t.Helper()
	var source onetime.Box
	for source.Key == nil || source.Mailbox.Slot() != h.state.MailboxID().Slot() {
		var seed [private.Size]byte
		rand.Read(seed[:])
		key := private.KeyOf(seed).Signing()
		source = onetime.Box{Mailbox: key.Public(), Key: key, Authority: h.state.RepairKey().Signing(), TTL: 60}
	}
	var stream []byte
	for _, k := range h.commits {
		stream = k.Append(stream)
	}
	ok(t, "open source", source.Open(patient(t), d.core))
	for n, part := range slices.Collect(slices.Chunk(stream, envelope.MaxBody)) {
		ok(t, "stage", source.Stage(patient(t), d.core, uint8(n), part))
	}
	_, _, err := d.member.Request(patient(t), h.state.Group(), member.SeedKey{Seed: h.state.RepairKey()},
		envelope.Repair{Source: source.Mailbox})
	ok(t, "repair", err)
}

// restore stops the devices and returns the cluster to a backup.
func restore(m, backup *clustertest.Mailboxes, running ...*device) {
	time.Sleep(5 * time.Second)
	for _, d := range running {
		d.kill()
	}
	m.Restore(backup)
	time.Sleep(time.Second)
}

// back starts a stopped device, which has learned of a restore.
func (d *device) back(t *testing.T) *device {
	t.Helper()
	d = d.cfg.open(t)
	ok(t, "compare logs", d.core.Update(d.CompareLogs))
	time.Sleep(time.Minute)
	return d
}

func (d *device) hears(t *testing.T, id ident.GroupID, text string) {
	t.Helper()
	d.until(t, text, func() bool { return slices.Contains(d.said(t, id), text) })
}

func TestRemovedMemberWhoArrivesFirstDoesNotBlockTheRepair(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 4)
		admin, bob, absent, mallory := all[0], all[1], all[2], all[3]
		absent.kill()
		backup := m.Clone()
		admin.commitAll(t, id, groups.Change{Kind: groups.KindRekey})
		prefix := mallory.hoard(t, id)
		ok(t, "remove", admin.Remove(patient(t), id, false, mallory.id()))
		bob.in(t, id, "three are left", members(3))
		restore(m, backup, admin, bob, mallory)

		mallory = mallory.back(t)
		prefix.forgeJoin(t)
		mallory.replay(t, prefix)
		absent = absent.back(t) // it follows the forged join
		bob = bob.back(t)
		absent.in(t, id, "the removal is back", func(g View) bool { return members(3)(g) && g.Warning == "" })
		bob.say(t, id, "secret")
		absent.hears(t, id, "secret")
		for _, e := range m.Held(prefix.state.MailboxID(), envelope.GroupMail) {
			if e.StoredAt > m.Directory().Params.RestoredAt() && groups.GenerationOf(e.Body) <= prefix.state.Generation() {
				t.Errorf("message %d has a key of the removed member", e.Seq)
			}
		}
	})
}

func TestAdminUndoesTheForkOfOneWhoWasAnAdminOnlyAfterTheBackup(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 3)
		admin, bob, mallory := all[0], all[1], all[2]
		backup := m.Clone()
		admin.commitAll(t, id, groups.Change{Kind: groups.KindRekey})
		ok(t, "promote", admin.SetRole(patient(t), id, mallory.id(), RoleAdmin))
		fork := mallory.hoard(t, id)
		ok(t, "remove", admin.Remove(patient(t), id, false, mallory.id()))
		bob.in(t, id, "two are left", members(2))
		restore(m, backup, admin, bob, mallory)

		target := groups.Target{Account: admin.id(), Joined: 1}
		p, err := fork.state.Propose(rand.Reader, time.Now(), groups.Change{Kind: groups.KindRemove, Targets: []groups.Target{target}})
		ok(t, "propose", err)
		at, _, err := fork.state.Needs(p.Commit)
		ok(t, "find slot", err)
		ok(t, "apply", fork.state.Apply(time.Now(), p.Commit, p.Find(at)))
		fork.commits = append(fork.commits, envelope.KeptCommit{Commit: p.Commit, Slots: p.Slots})
		mallory.back(t).replay(t, fork)

		bob = bob.back(t)
		admin = admin.back(t)
		admin.say(t, id, "mine again")
		bob.hears(t, id, "mine again")
		bob.in(t, id, "the removal is back", func(g View) bool { return members(2)(g) && isMember(admin.id())(g) })
	})
}

func TestNewcomerWhoseKeyWasLeftOutWritesWithoutAnAdmin(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all := friends(t, m, 3)
		admin, mallory, newcomer := all[0], all[1], all[2]
		id := admin.groupOf(t, "band", OwnKeys).ID
		admin.let(t, id, mallory)
		backup := m.Clone()
		admin.let(t, id, newcomer)
		spoiled := mallory.hoard(t, id)
		restore(m, backup, admin, mallory, newcomer)

		for i := range spoiled.commits {
			spoiled.commits[i].Writers = nil
		}
		mallory = mallory.cfg.open(t)
		mallory.replay(t, spoiled)
		newcomer.back(t).say(t, id, "hello")
		mallory.hears(t, id, "hello")
	})
}

func TestFewMembersOfALargeGroupKeepItsCommits(t *testing.T) {
	testenv.Long(t)
	const size = 70
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		admin := create(t, m)
		id, link := admin.open(t, "crowd", size)
		var crowd []*device
		for range size - 1 {
			d := create(t, m)
			d.walkIn(t, link)
			d.kill()
			crowd = append(crowd, d)
		}
		admin.in(t, id, "all have joined", members(size))
		time.Sleep(time.Minute)
		backup := m.Clone()
		ok(t, "remove", admin.Remove(patient(t), id, false, crowd[0].id()))
		head, _ := admin.state(t, id).Head()
		var keepers, others []*device
		for _, d := range crowd[1:] {
			d = d.cfg.open(t)
			d.in(t, id, "one is out", members(size-1))
			time.Sleep(time.Second)
			if slices.ContainsFunc(d.kept(id), func(k store.KeptCommit) bool { return k.Index == head && k.Complete }) {
				keepers = append(keepers, d)
			} else {
				others = append(others, d)
			}
			d.kill()
		}
		if len(keepers) != 15 && len(keepers) != 16 { // the admin may be one of the 16
			t.Fatalf("got %d keepers, want 16", len(keepers))
		}
		restore(m, backup, admin)
		other := others[0].back(t)
		keeper := keepers[0].back(t)
		other.say(t, id, "repaired")
		keeper.hears(t, id, "repaired")
	})
}
