package statemachine_test

import (
	"crypto/ed25519"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/mailstore/storetest"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// A branch is a log as one device has it. A modified client can continue any of its beginnings with the keys that it had then.
type branch struct {
	g       storetest.Group
	commits []envelope.KeptCommit
}

// then returns b with further commits. Those that begin a generation have slots.
func (b branch) then(body string, kinds ...envelope.CommitKind) branch {
	b.commits = slices.Clone(b.commits)
	for _, kind := range kinds {
		var k envelope.KeptCommit
		if next := b.g.Next(kind, body); next.Generation != b.g.Generation() {
			k.Slots = slotsOf(next.Generation, 3, 100+len(body))
		}
		put := b.g.Sign(b.g.Next(kind, body, k.Slots...), 0)
		b.g.Accept(put)
		k.Commit = put.Body
		b.commits = append(b.commits, k)
	}
	return b
}

func (b branch) write() ed25519.PrivateKey { return b.g.Write(b.g.Generation()) }

func publicOf(key ed25519.PrivateKey) [32]byte { return [32]byte(key.Public().(ed25519.PublicKey)) }

// A damagedGroup is a swarm with a group whose log ends with backup.
type damagedGroup struct {
	*slotMailbox
	backup  branch
	sources int
}

func repairConfig(loss statemachine.Loss) statemachine.Config {
	return statemachine.Config{Slots: statemachine.AllSlots(), MemoryDays: 120, Files: statemachine.FileLimits{Days: 30, Bytes: 1 << 20},
		Contests: true, Repairs: true, Loss: loss}
}

func emptyGroup(t *testing.T, form envelope.GroupForm) *damagedGroup {
	g := storetest.NewGroupOf("account", form)
	return &damagedGroup{slotMailbox: &slotMailbox{swarm: newSwarm(t, repairConfig(statemachine.Loss{})), g: g}, backup: branch{g: *g}}
}

// backedUp returns a group with its first commit. The directory states no loss yet.
func backedUp(t *testing.T, form envelope.GroupForm) *damagedGroup {
	d := emptyGroup(t, form)
	d.want(d.do(d.g.Genesis(), 0), 0)
	first := d.g.Sign(d.g.Next(envelope.CommitCreate, "create"), 0)
	d.backup.g.Accept(first)
	d.backup.commits = []envelope.KeptCommit{{Seq: 1, Commit: first.Body}}
	return d
}

func (d *damagedGroup) restore() *damagedGroup {
	d.rep.Configure(repairConfig(statemachine.Loss{Restored: storetest.Epoch}))
	d.rep.Advance(time.Second)
	return d
}

func restored(t *testing.T, form envelope.GroupForm) *damagedGroup {
	return backedUp(t, form).restore()
}

// stage stores commits in a new mailbox of the group's hash slot.
func (d *damagedGroup) stage(commits []envelope.KeptCommit) ident.MailboxID {
	d.t.Helper()
	var source *storetest.Account
	for source == nil || source.Mailbox().Slot() != d.g.Mailbox().Slot() {
		d.sources++
		source = storetest.NewAccount(fmt.Sprint("source ", d.sources))
	}
	send := func(key ed25519.PrivateKey, op envelope.Op) {
		resp, err := d.rep.Do(d.t.Context(), source.Mailbox(), source.Request(key, op).Encode(), storetest.Signer(envelope.LabelRequest, key))
		if err != nil {
			d.t.Fatal(err)
		}
		d.want(resp, 0)
	}
	send(source.MailboxKey(), envelope.SetAuthority{Change: envelope.Genesis, Key: publicOf(source.Authority(1))})
	var stream []byte
	for _, k := range commits {
		stream = k.Append(stream)
	}
	for n, part := range slices.Collect(slices.Chunk(stream, 700)) {
		send(source.Authority(1), envelope.Store{Namespace: envelope.Staged, Key: envelope.StagedKey(uint8(n)), TTL: 3600, Body: part})
	}
	return source.Mailbox()
}

func (d *damagedGroup) replay(b branch, key ed25519.PrivateKey, want fault.Kind) {
	d.t.Helper()
	d.want(d.send(key, envelope.Repair{Source: d.stage(b.commits)}), want)
}

func (d *damagedGroup) read(ns envelope.Namespace) *envelope.Response {
	d.t.Helper()
	return d.send(d.g.Read(1), envelope.Retrieve{Namespaces: []envelope.Namespace{ns}})
}

// wantLog checks that the nodes have exactly the commits of b, and their slots.
func (d *damagedGroup) wantLog(b branch) {
	d.t.Helper()
	resp := d.read(envelope.GroupLog)
	d.want(resp, 0)
	same := func(e envelope.Envelope, k envelope.KeptCommit) bool { return slices.Equal(e.Body, k.Commit) }
	if got := resp.Results[0].Envelopes; !slices.EqualFunc(got, b.commits, same) {
		d.t.Fatalf("got a log of %d commits, want another of %d", len(got), len(b.commits))
	}
	for _, k := range b.commits {
		for _, s := range k.Slots {
			resp := d.send(d.g.Read(1), envelope.RetrieveKey{Namespace: envelope.GroupSlots, Key: s.Locator})
			d.want(resp, 0)
			if !slices.Equal(resp.Results[0].Envelopes[0].Body[32:], s.Sealed) {
				d.t.Fatalf("slot %x is of another commit", s.Locator)
			}
		}
	}
}

// append stores the last commit of b in the ordinary way.
func (d *damagedGroup) append(b branch, key ed25519.PrivateKey, more ...envelope.Op) *envelope.Response {
	d.t.Helper()
	k, head := b.commits[len(b.commits)-1], d.read(envelope.GroupLog).CertsHead
	ops := append(storetest.Stage(k.Slots...), envelope.Store{Namespace: envelope.GroupLog, IfHead: &head, Body: k.Commit})
	return d.send(key, append(ops, more...)...)
}

func (d *damagedGroup) post(key ed25519.PrivateKey, generation ident.GroupGeneration) *envelope.Response {
	d.t.Helper()
	d.sources++
	return d.send(key, envelope.Store{Namespace: envelope.GroupMail, TTL: 60, IfGeneration: &generation, Body: fmt.Append(nil, d.sources)})
}

func TestMemberStoresLostCommitsAgain(t *testing.T) {
	d := restored(t, envelope.FormShared)
	whole := d.backup.then("", envelope.CommitRekey, envelope.CommitInvite, envelope.CommitJoin, envelope.CommitRemove)
	d.want(d.post(d.g.Write(1), 1), 0)
	d.replay(whole, whole.write(), 0)
	d.wantLog(whole)
	d.want(d.post(d.g.Write(1), 1), fault.Stale)
	d.want(d.post(d.g.Write(2), 2), fault.Stale)
	d.want(d.post(d.g.Write(3), 3), 0)
	d.replay(whole, whole.write(), 0) // another member has had the same idea
	d.wantLog(whole)
}

func TestMemberStoresAGroupThatIsNewerThanTheBackup(t *testing.T) {
	d := emptyGroup(t, envelope.FormShared)
	whole := d.backup.then("", envelope.CommitCreate, envelope.CommitInvite, envelope.CommitJoin)
	d.replay(whole, whole.write(), fault.Denied)
	d.restore()
	d.replay(branch{commits: whole.commits[1:]}, whole.write(), fault.NotFound)
	d.replay(whole, whole.write(), 0)
	d.wantLog(whole)
}

func TestDamageRevivesNoGroupAndNoFormerAdminKey(t *testing.T) {
	d := emptyGroup(t, envelope.FormShared)
	d.rep.Configure(repairConfig(statemachine.Loss{Damaged: true}))
	created := d.backup.then("", envelope.CommitCreate)
	d.replay(created, created.write(), fault.NotFound)

	d = backedUp(t, envelope.FormShared)
	d.rep.Configure(repairConfig(statemachine.Loss{Damaged: true}))
	whole := d.backup.then("", envelope.CommitRemove)
	d.replay(whole, whole.write(), 0)
	d.replay(whole.then("", envelope.CommitJoin), d.g.Admin(1), fault.Denied)
}

func TestReplayNeedsAStatedLoss(t *testing.T) {
	d := backedUp(t, envelope.FormShared)
	whole := d.backup.then("", envelope.CommitRemove)
	d.replay(whole, whole.write(), fault.Denied)
	d.restore().rep.Advance(envelope.RepairWindow)
	d.replay(whole, whole.write(), fault.Denied)
	d.wantLog(d.backup)
	d.replay(whole, d.g.Admin(1), 0) // which could store the commit anyway
	d.wantLog(whole)
}

func TestRepairsWaitForAllNodes(t *testing.T) {
	d := backedUp(t, envelope.FormShared)
	config := repairConfig(statemachine.Loss{})
	config.Repairs = false
	d.rep.Configure(config)
	for _, op := range []envelope.Op{envelope.Repair{}, envelope.Regrant{}, envelope.Store{Namespace: envelope.Staged, TTL: 60},
		envelope.DeleteBefore{Namespace: envelope.Staged}} {
		d.want(d.send(d.g.Admin(1), op), fault.Unavailable)
	}
}

func TestBadReplayChangesNothing(t *testing.T) {
	for name, c := range map[string]struct {
		spoil func(whole *branch, other branch)
		want  fault.Kind
	}{
		"a slot is missing":       {func(b *branch, _ branch) { b.commits[2].Slots = b.commits[2].Slots[1:] }, fault.Invalid},
		"older slots are missing": {func(b *branch, _ branch) { b.commits[1].Slots = nil }, fault.Invalid},
		"slots of another commit": {func(b *branch, o branch) { b.commits[1].Slots = o.commits[1].Slots }, fault.Invalid},
		"a commit is skipped":     {func(b *branch, _ branch) { b.commits = slices.Delete(b.commits, 1, 2) }, fault.Invalid},
		"the first is missing":    {func(b *branch, _ branch) { b.commits = b.commits[2:] }, fault.Stale},
		"nothing":                 {func(b *branch, _ branch) { b.commits = nil }, fault.NotFound},
		"a forged last commit":    {func(b *branch, _ branch) { b.commits[2].Commit[len(b.commits[2].Commit)-1] ^= 1 }, fault.Unauthenticated},
		"signed by an outsider":   {func(b *branch, o branch) { b.g = o.g }, fault.Denied},
	} {
		t.Run(name, func(t *testing.T) {
			d := restored(t, envelope.FormShared)
			bad := d.backup.then("", envelope.CommitRekey, envelope.CommitRemove)
			c.spoil(&bad, d.backup.then("other", envelope.CommitRekey))
			source := d.stage(bad.commits)
			d.want(d.send(bad.write(), envelope.Repair{Source: source}), c.want)
			d.want(d.send(bad.write(), envelope.Repair{Source: source}), fault.NotFound)
			d.wantLog(d.backup)
			d.want(d.post(d.g.Write(2), 2), fault.Denied)
		})
	}
}

func TestRemovedMembersJoinDoesNotBlockTheRepair(t *testing.T) {
	for _, form := range []envelope.GroupForm{envelope.FormShared, envelope.FormOwn, envelope.FormPublic} {
		d := restored(t, form)
		prefix := d.backup.then("", envelope.CommitRekey, envelope.CommitInfo)
		whole := prefix.then("", envelope.CommitJoin, envelope.CommitRemove)
		forged := prefix.then("forged", envelope.CommitJoin, envelope.CommitJoin)
		forged.commits[3].Writers = [][32]byte{publicOf(d.g.Read(3))} // which the removal needs
		forged.commits[4].Writers = [][32]byte{publicOf(d.g.Member(7))}
		d.replay(forged, forged.write(), 0)
		d.replay(whole, whole.write(), 0)
		d.wantLog(whole)
		d.want(d.post(d.g.Member(7), 3), fault.Denied)
		d.replay(forged, forged.write(), fault.Stale)
		d.wantLog(whole)
	}
}

func TestJoinOfAPublicGroupDoesNotBlockTheRepair(t *testing.T) {
	d := restored(t, envelope.FormPublic)
	d.want(d.append(d.backup.then("removed member", envelope.CommitJoin), d.g.Write(1), d.g.Admit(2, 7)), 0)
	whole := d.backup.then("", envelope.CommitRemove)
	d.replay(whole, whole.write(), 0)
	d.wantLog(whole)
}

func TestOnlyNewJoinsGiveWay(t *testing.T) {
	t.Run("a join in the backup", func(t *testing.T) {
		d := backedUp(t, envelope.FormPublic)
		joined := d.backup.then("", envelope.CommitJoin)
		d.want(d.append(joined, d.g.Write(1)), 0)
		lostRace := d.backup.then("", envelope.CommitInfo)
		d.restore().replay(lostRace, lostRace.write(), fault.Stale)
		d.wantLog(joined)
	})
	t.Run("an admin's commit", func(t *testing.T) {
		d := restored(t, envelope.FormShared)
		fork := d.backup.then("fork", envelope.CommitInfo)
		d.want(d.append(fork, d.g.Admin(1)), 0)
		whole := d.backup.then("", envelope.CommitRemove)
		d.replay(whole, whole.write(), fault.Stale)
		d.replay(whole, d.g.Admin(1), fault.Stale)
		d.wantLog(fork)
	})
	t.Run("to another join", func(t *testing.T) {
		d := restored(t, envelope.FormShared)
		whole, forged := d.backup.then("", envelope.CommitJoin), d.backup.then("forged", envelope.CommitJoin)
		d.replay(whole, whole.write(), 0)
		d.replay(forged, forged.write(), fault.Stale)
		d.wantLog(whole)
	})
}

func TestMembersStoreNoJoinOnceAnAdminHasActed(t *testing.T) {
	for _, how := range []string{"commit", "regrant", "only damage"} {
		d := restored(t, envelope.FormShared)
		now := d.backup
		switch how {
		case "commit":
			now = now.then("", envelope.CommitInfo)
			d.want(d.append(now, d.g.Admin(1)), 0)
		case "regrant":
			now = now.then("", envelope.CommitInfo)
			d.replay(now, now.write(), 0)
			d.want(d.send(d.g.Admin(1), envelope.Regrant{Head: envelope.CommitHash(now.commits[1].Commit)}), 0)
		default:
			d.rep.Configure(repairConfig(statemachine.Loss{Damaged: true}))
		}
		forged := now.then("forged", envelope.CommitJoin)
		d.replay(forged, forged.write(), fault.Denied)
		d.wantLog(now)
	}
}

// An account was an admin only in a generation that the backup lacks. A replay up to its removal gives it the admin key.
func TestFormerAdminsForkGivesWayToTheAnchor(t *testing.T) {
	for _, how := range []string{"in the replay", "by a commit", "by another replay"} {
		t.Run(how, func(t *testing.T) {
			d := restored(t, envelope.FormOwn)
			prefix := d.backup.then("", envelope.CommitRekey)
			whole := prefix.then("", envelope.CommitRole, envelope.CommitRemove)
			fork := prefix.then("removes all", envelope.CommitRemove)
			switch how {
			case "in the replay":
				d.replay(fork, fork.write(), 0)
			case "by a commit":
				d.replay(prefix, prefix.write(), 0)
				d.want(d.append(fork, d.g.Admin(2), envelope.RevokeKeys{Keys: [][32]byte{publicOf(d.g.Member(1))}}), 0)
			default:
				d.replay(prefix, prefix.write(), 0)
				d.replay(fork, d.g.Admin(2), 0)
			}
			d.want(d.send(d.g.Admin(3), envelope.Repair{}), fault.Denied)
			d.replay(whole, d.g.Admin(1), 0)
			d.wantLog(whole)
			head := envelope.CommitHash(whole.commits[3].Commit)
			d.want(d.send(d.g.Admin(3), envelope.Regrant{Head: head, Grants: []envelope.Delegate{d.g.Admit(1, 1)}}), 0)
			d.want(d.post(d.g.Member(1), 3), 0)
			d.replay(fork, d.g.Admin(1), fault.Denied)
		})
	}
}

func TestAnchorCannotUndoItsOwnRemoval(t *testing.T) {
	d := restored(t, envelope.FormShared)
	whole := d.backup.then("", envelope.CommitRemove)
	d.replay(whole, whole.write(), 0)
	d.replay(d.backup.then("fork", envelope.CommitRemove), d.g.Admin(1), fault.Stale)
	d.wantLog(whole)
}

func TestConfirmedRepairIsFinal(t *testing.T) {
	d := restored(t, envelope.FormShared)
	prefix := d.backup.then("", envelope.CommitRekey)
	whole := prefix.then("", envelope.CommitRemove)
	d.replay(whole, whole.write(), 0)
	d.want(d.send(d.g.Admin(1), envelope.Repair{}), 0)
	d.replay(prefix.then("fork", envelope.CommitRemove), d.g.Admin(1), fault.Denied)
	d.wantLog(whole)
}

func TestRegrantCorrectsTheCapabilities(t *testing.T) {
	d := restored(t, envelope.FormOwn)
	whole := d.backup.then("", envelope.CommitAdd, envelope.CommitInfo)
	whole.commits[1].Writers = [][32]byte{publicOf(d.g.Member(2)), publicOf(d.g.Member(7))}
	whole.commits[2].Writers = [][32]byte{publicOf(d.g.Member(8))} // such a commit admits nobody
	d.replay(whole, whole.write(), 0)
	d.want(d.post(d.g.Member(2), 1), 0)
	d.want(d.post(d.g.Member(8), 1), fault.Denied)
	regrant := envelope.Regrant{Grants: []envelope.Delegate{d.g.Admit(2, 2), d.g.Admit(2, 3), d.g.Admit(2, 3)}}
	d.want(d.send(d.g.Admin(1), regrant), fault.Stale)
	regrant.Head = envelope.CommitHash(whole.commits[2].Commit)
	d.want(d.send(d.g.Write(1), regrant), fault.Denied)
	d.want(d.send(d.g.Admin(1), regrant), 0)
	regrant.Grants = append(regrant.Grants, d.g.Admit(1, 1))
	d.want(d.send(d.g.Admin(1), regrant), 0)
	for member, want := range map[uint32]fault.Kind{1: fault.Stale, 2: 0, 3: 0, 7: fault.Stale} {
		d.want(d.post(d.g.Member(member), 1), want)
	}
}

// damaged returns a group of four commits that a disk is about to damage.
func damaged(t *testing.T) (*damagedGroup, branch) {
	d := backedUp(t, envelope.FormShared)
	whole := d.backup
	for i := range 3 {
		whole = whole.then("", envelope.CommitRekey)
		resp := d.append(whole, d.g.Admin(ident.GroupGeneration(i+1)))
		d.want(resp, 0)
		whole.commits[i+1].Seq = resp.CertsHead
		d.want(d.post(whole.write(), whole.g.Generation()), 0)
	}
	return d, whole
}

func TestMemberFillsTheHolesOfADamagedLog(t *testing.T) {
	for lost := range 4 {
		d, whole := damaged(t)
		d.lose(envelope.GroupLog, lost)
		d.lose(envelope.GroupSlots, 2*lost+2)
		d.replay(whole, whole.write(), fault.Denied)
		d.rep.Configure(repairConfig(statemachine.Loss{Damaged: true}))
		d.replay(whole, whole.write(), 0)
		d.wantLog(whole)
		d.want(d.append(whole.then("", envelope.CommitRekey), d.g.Admin(4)), 0)
	}
}

func TestLostCommitKeepsItsPlace(t *testing.T) {
	d, whole := damaged(t)
	d.lose(envelope.GroupLog, 2)
	d.rep.Configure(repairConfig(statemachine.Loss{Damaged: true}))
	seq := whole.commits[2].Seq
	for _, other := range []envelope.Seq{0, whole.commits[1].Seq, seq + 1, whole.commits[3].Seq, 1000} {
		whole.commits[2].Seq = other
		d.replay(whole, whole.write(), fault.Invalid)
	}
}
