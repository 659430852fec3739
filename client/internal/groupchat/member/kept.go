package member

import (
	"bytes"
	"context"
	"crypto/sha256"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

// Members keep a group's recent commits with all of their slots, so that any of them can store them again after a loss.

const (
	// allKeepUpTo is the size of the largest group whose members all keep its commits. A generation then has 88 kB of slots.
	allKeepUpTo = 64
	// keepers is how many members of a larger group keep them, apart from its admins. Each fetches up to 1.4 MB a generation.
	keepers = 16
)

// keeps reports whether the account of s keeps its group's commits.
func keeps(s *groups.State) bool {
	members := s.Members()
	if len(members) <= allKeepUpTo || s.Admin() {
		return true
	}
	group := s.Group()
	rank := func(id ident.AccountID) []byte {
		sum := sha256.Sum256(slices.Concat(group[:], id[:]))
		return sum[:]
	}
	own, before := rank(s.Self()), 0
	for _, m := range members {
		if bytes.Compare(rank(m.Account), own) < 0 {
			before++
		}
		if before == keepers {
			return false
		}
	}
	return true
}

// Keep keeps a commit that the state of g includes. after is the number of its predecessor, and admin the seed of the admin key
// before it, or nil.
func (c *Engine) Keep(tx *store.Tx, g *Group, e envelope.Envelope, after envelope.Seq, admin []byte) {
	commit, err := envelope.DecodeCommit(e.Body)
	if err != nil || c.Core.NowMS().Sub(e.StoredAt) >= envelope.RepairWindow || !keeps(g.State) {
		return
	}
	k := store.KeptCommit{Index: commit.Index, After: after, At: e.StoredAt, Admin: admin,
		Seq: e.Seq, Commit: e.Body, Writers: g.State.WritersOf(commit.Index)}
	if own, ok := tx.JournalEntry(c.MailboxID(g.ID), commit.Index); ok {
		k.Slots = slotsIn(own)
	}
	k.Complete = envelope.SlotsRoot(k.Slots) == commit.SlotsRoot
	if !k.Complete {
		k.Slots = nil
		taskKeep.add(tx, g.ID, c.Core.NowMS())
	}
	tx.KeepCommit(g.ID, k)
	if commit.SlotsRoot != [32]byte{} || commit.Index%trimEvery == 0 {
		tx.TrimKeptCommits(g.ID)
	}
}

// trimEvery is the number of commits without slots after which the kept ones are trimmed, which reads all their sizes.
const trimEvery = 16

// keepEntered keeps the commits of the generation in which this device has entered g with log.
func (c *Engine) keepEntered(tx *store.Tx, g *Group, log []envelope.Envelope) {
	tx.DropKeptCommits(g.ID, 0)
	index, _ := g.State.Head()
	if uint64(len(log)) < index {
		return
	}
	start, after := GenerationStart(log, g.State.Generation()), envelope.Seq(0)
	for _, e := range log[:index] {
		if e.Seq >= start.Seq {
			c.Keep(tx, g, e, after, nil)
		}
		after = e.Seq
	}
}

// slotsIn returns the slots that the requests of an entry stage, in the order of their locators.
func slotsIn(e store.JournalEntry) []envelope.Slot {
	sets := slotSets{}
	requests, _ := e.Decode()
	for _, r := range requests {
		for _, op := range r.Ops {
			if put, ok := op.(envelope.Store); ok && put.Namespace == envelope.GroupSlots {
				sets.add(put.Key, put.Body)
			}
		}
	}
	for root := range sets {
		return sets.whole(root)
	}
	return nil
}

// slotSets holds slots by the root that they name.
type slotSets map[[32]byte][]envelope.Slot

func (s slotSets) add(locator groups.Locator, body []byte) {
	if len(body) >= 32 {
		root := [32]byte(body)
		s[root] = append(s[root], envelope.Slot{Locator: locator, Sealed: body[32:]})
	}
}

// whole returns the slots of a root, or nil if any is missing.
func (s slotSets) whole(root [32]byte) []envelope.Slot {
	slices.SortFunc(s[root], func(a, b envelope.Slot) int { return bytes.Compare(a.Locator[:], b.Locator[:]) })
	if envelope.SlotsRoot(s[root]) != root {
		return nil
	}
	return s[root]
}

// FetchSlotSets calls found with the slots of each of the commits of which the nodes have all, and that commit's position. The slots
// follow after, and a replica must have reached head.
func (box *Mailbox) FetchSlotSets(ctx context.Context, key account.Signer, commits [][]byte, after, head envelope.Seq,
	found func(i int, slots []envelope.Slot) error) error {
	wanted := map[[32]byte]int{}
	for i, b := range commits {
		if c, err := envelope.DecodeCommit(b); err == nil && c.SlotsRoot != [32]byte{} {
			wanted[c.SlotsRoot] = i
		}
	}
	sets, size := slotSets{}, 0
	for len(wanted) > 0 && size <= box.c.Core.Tunables.GroupLog {
		page, err := box.fetchPage(ctx, key, envelope.GroupSlots, after, head)
		if err != nil {
			return err
		}
		for _, e := range page.Envelopes {
			sets.add(e.Key, e.Body)
			size += len(e.Body) + 128
		}
		for root := range sets {
			i, ok := wanted[root]
			if !ok {
				delete(sets, root)
			} else if slots := sets.whole(root); slots != nil {
				delete(wanted, root)
				if err := found(i, slots); err != nil {
					return err
				}
			}
		}
		if !page.More || page.Seq <= after || len(page.Envelopes) == 0 {
			break
		}
		after = page.Seq
	}
	return nil
}

// keepAgainAfter is the pause after a failure to fetch slots.
const keepAgainAfter = 10 * time.Minute

// keepSlots runs taskKeep. A failure only postpones it, because nobody waits for the slots.
func (c *Engine) keepSlots(ctx context.Context, e store.GroupTask) error {
	var lacking []store.KeptCommit
	var key SeedKey
	box, err := c.Mailbox(e.Group)
	if err != nil {
		return err
	}
	err = c.Core.View(func(tx *store.Tx) error {
		g, err := c.Get(tx, e.Group)
		if err == nil && g.State != nil {
			lacking, key = tx.IncompleteCommits(e.Group), SeedKey{Seed: g.State.ReadKey()}
		}
		return OrNoGroup(err)
	})
	if err == nil && len(lacking) > 0 {
		err = box.complete(ctx, key, lacking)
	}
	if core.StoreFailure(err) != nil || ctx.Err() != nil {
		return err
	}
	return c.UpdateForTask(e, func(tx *store.Tx, g *Group) error {
		left := tx.IncompleteCommits(g.ID)
		switch {
		case err != nil:
			c.Core.Log.Debug("key slots not kept", "error", err)
			taskKeep.Set(tx, g.ID, c.After(keepAgainAfter))
		case len(left) == 0 || len(lacking) > 0 && left[len(left)-1].Index <= lacking[len(lacking)-1].Index:
			taskKeep.Drop(tx, g.ID)
		}
		return tx.Err()
	})
}

// complete fetches the slots of kept commits.
func (box *Mailbox) complete(ctx context.Context, key account.Signer, lacking []store.KeptCommit) error {
	commits := make([][]byte, len(lacking))
	for i, k := range lacking {
		commits[i] = k.Commit
	}
	return box.FetchSlotSets(ctx, key, commits, lacking[0].After, lacking[len(lacking)-1].Seq, func(i int, slots []envelope.Slot) error {
		return box.c.Core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
			for _, k := range tx.IncompleteCommits(box.Group) { // the account may have left meanwhile
				if bytes.Equal(k.Commit, commits[i]) {
					k.Slots, k.Complete = slots, true
					tx.KeepCommit(box.Group, k)
				}
			}
			tx.TrimKeptCommits(box.Group)
			return tx.Err()
		})
	})
}
