package groupchat

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/stall"
)

const (
	groupDay = 24 * time.Hour
	// leafLife is the maximum age of a leaf key. Each device picks a random time on the last day, and the
	// first one rotates the key for all of them.
	leafLife = 7 * groupDay
	// generationLife is the age at which a generation is replaced. The admins try in turn, rekeyTurn apart.
	generationLife = 7 * groupDay
	rekeyTurn      = 6 * time.Hour
	// groupKeyDays is for how many days messages can be decrypted. A device that was away for longer fetches them
	// before it erases the keys.
	groupKeyDays = 16
)

// scheduleGroup ensures that the group's periodic tasks exist.
func (c *Groups) scheduleGroup(tx *store.Tx, g *group) {
	c.addTask(tx, g.ID, taskLeaf, nextLeaf())
	c.addTask(tx, g.ID, taskErase, groupDay)
	if _, ok := tx.GroupTask(g.ID, taskCurrent); !ok {
		markCurrent(tx, g.ID, c.core.NowMS())
	}
	if _, ok := lastRead(tx, g.ID); !ok {
		markRead(tx, g.ID, readMark{g.Cursor, lastCurrent(tx, g.ID)})
	}
	if _, ok := tx.GroupTask(g.ID, taskRekey); !ok {
		c.scheduleRekey(tx, g)
	}
}

func nextLeaf() time.Duration { return retry.Jitter(leafLife-groupDay, leafLife-2*time.Hour) }

// scheduleRekey schedules the next generation after one has started.
func (c *Groups) scheduleRekey(tx *store.Tx, g *group) {
	if g.admin() {
		c.setTask(tx, g.ID, taskRest, c.core.Tunables.MinGeneration, nil)
	}
	c.postponeRekey(tx, g)
	c.hurryRekey(tx, g) // for an urgent leaf key that missed this generation
}

func (c *Groups) postponeRekey(tx *store.Tx, g *group) {
	after := generationLife + time.Duration(rank(g.state))*rekeyTurn + retry.Jitter(0, rekeyTurn/2)
	c.setTask(tx, g.ID, taskRekey, after, nil)
}

// rekeyGroup starts a new generation when taskRekey is due.
func (c *Groups) rekeyGroup(ctx context.Context, e store.GroupTask) error {
	// A device that has just started does not know yet whether the cluster was restored.
	if err := c.core.WaitOnline(ctx); err != nil {
		return err
	}
	if err := c.core.CheckRestore(ctx); err != nil {
		return err
	}
	return c.task(e, func(tx *store.Tx, g *group) error {
		if g.state == nil {
			tx.DropGroupTasks(e.Group, taskRekey)
			return tx.Err()
		}
		c.postponeRekey(tx, g)
		if !g.admin() {
			return tx.Err()
		}
		if len(urgentAsks(tx, g)) == 0 && c.awaitsReplay(tx, 0) {
			c.setTask(tx, g.ID, taskRekey, retry.Jitter(groupDay/2, groupDay), nil)
			return tx.Err()
		}
		w := wantChange(groups.Change{Kind: groups.KindRekey})
		w.Generation = g.state.Generation()
		_, err := c.queuePending(tx, e.Group, w)
		return err
	})
}

// leafTaken reschedules the leaf key rotation if a commit applied a new leaf key of this account.
func (c *Groups) leafTaken(tx *store.Tx, id ident.GroupID, was, number uint32) {
	e, ok := tx.GroupTask(id, taskLeaf)
	if ok && was != number && (len(e.Note) == 0 || leafNumber(e.Note) <= number) {
		c.setTask(tx, id, taskLeaf, nextLeaf(), nil)
	}
}

// leafHeard postpones the leaf key rotation after a handover, which may contain a new leaf key.
func (c *Groups) leafHeard(tx *store.Tx, id ident.GroupID) {
	if e, ok := tx.GroupTask(id, taskLeaf); ok && len(e.Note) == 0 {
		c.setTask(tx, id, taskLeaf, nextLeaf(), nil)
	}
}

// leafNote encodes the note of taskLeaf and taskUrgent once the key exists: the delivery ID of its handover
// (0 if there are no other devices) and the update.
func leafNote(leg int64, u *groups.LeafUpdate) []byte {
	return append(binary.BigEndian.AppendUint64(nil, uint64(leg)), u.Encode()...)
}

func leafOfNote(note []byte) (leg int64, u *groups.LeafUpdate, err error) {
	if len(note) < 8 {
		return 0, nil, fault.New(fault.Corrupt, "read errand", "has %d bytes, want 8 at least", len(note))
	}
	u, err = groups.DecodeLeafUpdate(note[8:])
	return int64(binary.BigEndian.Uint64(note)), u, err
}

func leafNumber(note []byte) uint32 {
	if _, u, err := leafOfNote(note); err == nil {
		return u.Number
	}
	return 0
}

// changeLeaf rotates the account's leaf key. It sends the key to the other devices first, then to the admins.
func (c *Groups) changeLeaf(ctx context.Context, e store.GroupTask) error {
	if len(e.Note) < 8 {
		return c.makeLeaf(e)
	}
	leg, u, err := leafOfNote(e.Note)
	if err != nil {
		return c.task(e, func(tx *store.Tx, _ *group) error {
			tx.DropGroupTasks(e.Group, e.Kind)
			c.addTask(tx, e.Group, taskLeaf, nextLeaf())
			return tx.Err()
		})
	}
	var word []byte
	var key seedKey
	var generation ident.GroupGeneration
	waits := false
	err = c.core.View(func(tx *store.Tx) error {
		g, err := c.get(tx, e.Group)
		if err != nil || g.state == nil {
			return orNoGroup(err)
		}
		if waits = leg != 0 && tx.HasDelivery(leg); waits {
			return nil
		}
		key, generation = seedKey{g.state.WriteKey()}, g.state.Generation()
		seal := g.state.SealLeaf
		if e.Kind == taskUrgent || c.exposed(tx, g) { // the admins may not have got the first note
			seal = g.state.SealUrgentLeaf
		}
		word, err = seal(rand.Reader, u)
		return err
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	if waits { // handoverStored ends the wait
		return c.task(e, func(tx *store.Tx, _ *group) error {
			c.setTask(tx, e.Group, e.Kind, time.Minute, e.Note)
			return tx.Err()
		})
	}
	if word != nil {
		put := envelope.Store{Namespace: envelope.GroupLeaves, TTL: c.core.LongTTL(), IfGeneration: &generation,
			Body: word}
		if _, _, err := c.request(ctx, e.Group, key, put); err != nil {
			return err
		}
	}
	return c.task(e, func(tx *store.Tx, g *group) error {
		tx.DropGroupTasks(e.Group, e.Kind)
		c.setTask(tx, e.Group, taskLeaf, nextLeaf(), nil)
		if e.Kind == taskUrgent && g.admin() {
			tx.AddGroupAsk(&store.GroupAsk{Group: g.ID, Kind: askUrgent, Account: c.core.Me, Body: u.Encode(),
				At: c.core.NowMS()})
			c.setTask(tx, g.ID, taskRekey, 0, nil)
			c.WakeScheduler()
		}
		return tx.Err()
	})
}

// handoverStored releases a leaf update to the admins once its handover is stored in the account's mailbox.
func (c *Groups) handoverStored(tx *store.Tx, leg store.Delivery) {
	for _, e := range tx.GroupTasks() {
		if e.Kind != taskLeaf && e.Kind != taskUrgent || len(e.Note) < 8 {
			continue
		}
		if of, _, err := leafOfNote(e.Note); err == nil && of == leg.ID {
			c.setTask(tx, e.Group, e.Kind, 0, e.Note)
			c.WakeScheduler()
		}
	}
}

// makeLeaf generates a leaf key and hands it over to the other devices.
func (c *Groups) makeLeaf(e store.GroupTask) error {
	return c.task(e, func(tx *store.Tx, g *group) error {
		if g.state == nil {
			tx.DropGroupTasks(e.Group, e.Kind)
			return tx.Err()
		}
		if known, ok := knownLeaf(e.Note); ok && e.Kind == taskUrgent && g.state.NewestLeaf() > known {
			if m := g.state.Member(c.core.Me); m == nil || m.LeafNumber > known {
				tx.DropGroupTasks(e.Group, e.Kind)
				return tx.Err()
			}
			// Another device generated a key but may have stopped before notifying the admins. Send the
			// update again; a duplicate is harmless.
			c.setTask(tx, e.Group, e.Kind, 0, leafNote(0, g.state.LeafUpdate()))
			c.WakeScheduler()
			return tx.Err()
		}
		u, err := g.state.NewLeaf(rand.Reader)
		if err != nil {
			return err
		}
		c.saveState(tx, g)
		leg := int64(0)
		if c.core.Keys.ManyDevices() {
			leg = c.addHandover(tx, g)
		}
		c.setTask(tx, e.Group, e.Kind, 0, leafNote(leg, u))
		c.WakeScheduler()
		return tx.Err()
	})
}

// eraseGroup erases expired day keys and long-superseded leaf keys, after fetching everything encrypted to
// them.
func (c *Groups) eraseGroup(ctx context.Context, e store.GroupTask) error {
	t, err := c.core.VerifiedTime(ctx)
	if err != nil {
		return err
	}
	fctx, stop := stall.WithTimeout(ctx, requestTimeout)
	defer stop()
	if err := c.catchUp(fctx, e.Group); err != nil {
		return errors.Join(err, ctx.Err())
	}
	if err := c.learnActive(fctx, e.Group); err != nil {
		return err
	}
	return c.runIfUnchanged(e, func(tx *store.Tx, fx *core.Effects, g *group) error {
		if g.state == nil {
			tx.DropGroupTasks(e.Group, taskErase)
			return tx.Err()
		}
		g.state.Erase(groups.Day(t)-groupKeyDays, t)
		c.saveState(tx, g)
		c.setTask(tx, e.Group, taskErase, groupDay, nil)
		c.checkRecoveriesSoon(tx, g) // the first certificates that are seen of an account cause no event
		return errors.Join(c.tidyGroup(tx, g), c.retire(tx, g), c.settle(tx, fx, g))
	})
}

// member returns a member as it was before the commit, or a zero Member.
func (b *before) member(id ident.AccountID) *groups.Member {
	for _, m := range b.Members {
		if m.Account == id {
			return m
		}
	}
	return new(groups.Member)
}
