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
)

// groupKeyDays is the age in days up to which messages can be decrypted. A device that was away for longer fetches them
// before it erases the keys.
const groupKeyDays = 16

// scheduleGroup ensures that the group's periodic tasks exist.
func (c *Groups) scheduleGroup(tx *store.Tx, g *group) {
	taskLeaf.add(tx, g.ID, c.after(nextLeaf()))
	taskErase.add(tx, g.ID, c.after(groupDay))
	if !markerCurrent.Has(tx, g.ID) {
		markerCurrent.SetNote(tx, g.ID, store.Held, c.core.NowMS())
	}
	if _, ok := markerRead.Note(tx, g.ID); !ok {
		markerRead.SetNote(tx, g.ID, store.Held, readMark{g.Cursor, lastCurrent(tx, g.ID)})
	}
	if !taskRekey.Has(tx, g.ID) {
		c.scheduleRekey(tx, g)
	}
}

func nextLeaf() time.Duration { return retry.Jitter(leafLife-groupDay, leafLife-2*time.Hour) }

// scheduleRekey schedules the next generation after one has started.
func (c *Groups) scheduleRekey(tx *store.Tx, g *group) {
	if g.admin() {
		markerRest.Set(tx, g.ID, c.after(c.core.Tunables.MinGeneration))
	}
	c.postponeRekey(tx, g)
	c.hurryRekey(tx, g) // for an urgent leaf key that missed this generation
}

func (c *Groups) postponeRekey(tx *store.Tx, g *group) {
	after := generationLife + time.Duration(rank(g.state))*rekeyTurn + retry.Jitter(0, rekeyTurn/2)
	taskRekey.Set(tx, g.ID, c.after(after))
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
			taskRekey.Drop(tx, e.Group)
			return tx.Err()
		}
		c.postponeRekey(tx, g)
		if !g.admin() {
			return tx.Err()
		}
		if len(urgentAsks(tx, g)) == 0 && c.awaitsReplay(tx, 0) {
			taskRekey.Set(tx, g.ID, c.after(retry.Jitter(groupDay/2, groupDay)))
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
	change, _ := taskLeaf.Note(tx, id)
	if was != number && taskLeaf.Has(tx, id) && (change.update == nil || change.update.Number <= number) {
		taskLeaf.Set(tx, id, c.after(nextLeaf()))
	}
}

// leafHeard postpones the leaf key rotation after a handover, which may contain a new leaf key.
func (c *Groups) leafHeard(tx *store.Tx, id ident.GroupID) {
	if change, ok := taskLeaf.Note(tx, id); ok && change.update == nil {
		taskLeaf.Set(tx, id, c.after(nextLeaf()))
	}
}

// A leafChange is the note of taskLeaf and taskUrgent. If it is zero, this device generates a key.
type leafChange struct {
	// known is the number of the newest leaf key when the task was scheduled, if a sibling may generate the key instead.
	known *uint32

	update   *groups.LeafUpdate // set once the key exists
	delivery int64              // of the key's handover; 0 if there are no other devices
}

var leafCodec = Codec[leafChange]{leafChange.encode, decodeLeafChange}

func (l leafChange) encode() []byte {
	switch {
	case l.update != nil:
		return append(binary.BigEndian.AppendUint64(nil, uint64(l.delivery)), l.update.Encode()...)
	case l.known != nil:
		return binary.BigEndian.AppendUint32(nil, *l.known)
	}
	return nil
}

func decodeLeafChange(note []byte) (leafChange, bool) {
	switch {
	case len(note) == 4:
		return leafChange{known: new(binary.BigEndian.Uint32(note))}, true
	case len(note) < 8:
		return leafChange{}, true
	}
	update, err := groups.DecodeLeafUpdate(note[8:])
	if err != nil {
		return leafChange{}, false
	}
	return leafChange{update: update, delivery: int64(binary.BigEndian.Uint64(note))}, true
}

// leafTask returns the declaration of e if that is taskLeaf or taskUrgent, and otherwise nil.
func leafTask(e store.GroupTask) *Task[leafChange] {
	switch e.Kind {
	case taskLeaf.Kind:
		return taskLeaf
	case taskUrgent.Kind:
		return taskUrgent
	}
	return nil
}

// changeLeaf rotates the account's leaf key. It sends the key to the other devices first, then to the admins.
func (c *Groups) changeLeaf(ctx context.Context, e store.GroupTask) error {
	task := leafTask(e)
	change, ok := leafCodec.Decode(e.Note)
	if !ok {
		return c.task(e, func(tx *store.Tx, _ *group) error {
			task.Drop(tx, e.Group)
			taskLeaf.add(tx, e.Group, c.after(nextLeaf()))
			return tx.Err()
		})
	}
	if change.update == nil {
		return c.makeLeaf(e, change.known)
	}
	var word []byte
	var key seedKey
	var generation ident.GroupGeneration
	waits := false
	err := c.core.View(func(tx *store.Tx) error {
		g, err := c.get(tx, e.Group)
		if err != nil || g.state == nil {
			return orNoGroup(err)
		}
		waits = change.delivery != 0 && tx.HasDelivery(change.delivery)
		if waits {
			return nil
		}
		key, generation = seedKey{g.state.WriteKey()}, g.state.Generation()
		seal := g.state.SealLeaf
		if task == taskUrgent || c.exposed(tx, g) { // the admins may not have got the first note
			seal = g.state.SealUrgentLeaf
		}
		word, err = seal(rand.Reader, change.update)
		return err
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	if waits { // handoverStored ends the wait
		return c.task(e, func(tx *store.Tx, _ *group) error {
			task.reschedule(tx, e.Group, c.after(time.Minute))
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
		task.Drop(tx, e.Group)
		taskLeaf.Set(tx, e.Group, c.after(nextLeaf()))
		if task == taskUrgent && g.admin() {
			tx.AddGroupAsk(&store.GroupAsk{Group: g.ID, Kind: askUrgent, Account: c.core.Me, Body: change.update.Encode(),
				At: c.core.NowMS()})
			taskRekey.Set(tx, g.ID, c.core.NowMS())
			c.WakeScheduler()
		}
		return tx.Err()
	})
}

// handoverStored releases a leaf update to the admins once its handover is stored in the account's mailbox.
func (c *Groups) handoverStored(tx *store.Tx, leg store.Delivery) {
	for _, e := range tx.GroupTasks() {
		task := leafTask(e)
		if task == nil {
			continue
		}
		if change, _ := leafCodec.Decode(e.Note); change.update != nil && change.delivery == leg.ID {
			task.reschedule(tx, e.Group, c.core.NowMS())
			c.WakeScheduler()
		}
	}
}

// makeLeaf generates a leaf key and hands it over to the other devices. known is as in leafChange.
func (c *Groups) makeLeaf(e store.GroupTask, known *uint32) error {
	task := leafTask(e)
	return c.task(e, func(tx *store.Tx, g *group) error {
		if g.state == nil {
			task.Drop(tx, e.Group)
			return tx.Err()
		}
		if known != nil && task == taskUrgent && g.state.NewestLeaf() > *known {
			if m := g.state.Member(c.core.Me); m == nil || m.LeafNumber > *known {
				task.Drop(tx, e.Group)
				return tx.Err()
			}
			// Another device generated a key but may have stopped before notifying the admins. Send the
			// update again; a duplicate is harmless.
			task.SetNote(tx, e.Group, c.core.NowMS(), leafChange{update: g.state.LeafUpdate()})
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
		task.SetNote(tx, e.Group, c.core.NowMS(), leafChange{update: u, delivery: leg})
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
			taskErase.Drop(tx, e.Group)
			return tx.Err()
		}
		g.state.Erase(groups.Day(t)-groupKeyDays, t)
		c.saveState(tx, g)
		taskErase.Set(tx, e.Group, c.after(groupDay))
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
