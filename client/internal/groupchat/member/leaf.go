package member

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
)

func nextLeaf() time.Duration { return retry.Jitter(leafLife-Day, leafLife-2*time.Hour) }

// LeafTaken reschedules the leaf key rotation if a commit applied a new leaf key of this account.
func (c *Engine) LeafTaken(tx *store.Tx, id ident.GroupID, was, number uint32) {
	change, _ := taskLeaf.Note(tx, id)
	if was != number && taskLeaf.Has(tx, id) && (change.update == nil || change.update.Number <= number) {
		taskLeaf.Set(tx, id, c.After(nextLeaf()))
	}
}

// leafHeard postpones the leaf key rotation after a handover, which may contain a new leaf key.
func (c *Engine) leafHeard(tx *store.Tx, id ident.GroupID) {
	if change, ok := taskLeaf.Note(tx, id); ok && change.update == nil {
		taskLeaf.Set(tx, id, c.After(nextLeaf()))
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
func (c *Engine) changeLeaf(ctx context.Context, e store.GroupTask) error {
	task := leafTask(e)
	change, ok := leafCodec.Decode(e.Note)
	if !ok {
		return c.UpdateForTask(e, func(tx *store.Tx, _ *Group) error {
			task.Drop(tx, e.Group)
			taskLeaf.add(tx, e.Group, c.After(nextLeaf()))
			return tx.Err()
		})
	}
	if change.update == nil {
		return c.makeLeaf(e, change.known)
	}
	var word []byte
	var key SeedKey
	var generation ident.GroupGeneration
	waits := false
	err := c.Core.View(func(tx *store.Tx) error {
		g, err := c.Get(tx, e.Group)
		if err != nil || g.State == nil {
			return OrNoGroup(err)
		}
		waits = change.delivery != 0 && tx.HasDelivery(change.delivery)
		if waits {
			return nil
		}
		key, generation = SeedKey{Seed: g.State.WriteKey()}, g.State.Generation()
		seal := g.State.SealLeaf
		if task == taskUrgent || c.Exposed(tx, g) { // the admins may not have got the first note
			seal = g.State.SealUrgentLeaf
		}
		word, err = seal(rand.Reader, change.update)
		return err
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	if waits { // handoverStored ends the wait
		return c.UpdateForTask(e, func(tx *store.Tx, _ *Group) error {
			task.reschedule(tx, e.Group, c.After(time.Minute))
			return tx.Err()
		})
	}
	if word != nil {
		put := envelope.Store{Namespace: envelope.GroupLeaves, TTL: c.Core.LongTTL(), IfGeneration: &generation,
			Body: word}
		if _, _, err := c.Request(ctx, e.Group, key, put); err != nil {
			return err
		}
	}
	return c.UpdateForTask(e, func(tx *store.Tx, g *Group) error {
		task.Drop(tx, e.Group)
		taskLeaf.Set(tx, e.Group, c.After(nextLeaf()))
		if task == taskUrgent && g.Admin() {
			tx.AddGroupAsk(&store.GroupAsk{Group: g.ID, Kind: AskUrgent, Account: c.Core.Me, Body: change.update.Encode(),
				At: c.Core.NowMS()})
			taskRekey.Set(tx, g.ID, c.Core.NowMS())
		}
		return tx.Err()
	})
}

// handoverStored releases a leaf update to the admins once its handover is stored in the account's mailbox.
func (c *Engine) handoverStored(tx *store.Tx, delivery store.Delivery) {
	for _, e := range tx.GroupTasks() {
		task := leafTask(e)
		if task == nil {
			continue
		}
		if change, _ := leafCodec.Decode(e.Note); change.update != nil && change.delivery == delivery.ID {
			task.reschedule(tx, e.Group, c.Core.NowMS())
		}
	}
}

// makeLeaf generates a leaf key and hands it over to the other devices. known is as in leafChange.
func (c *Engine) makeLeaf(e store.GroupTask, known *uint32) error {
	task := leafTask(e)
	return c.UpdateForTask(e, func(tx *store.Tx, g *Group) error {
		if g.State == nil {
			task.Drop(tx, e.Group)
			return tx.Err()
		}
		if known != nil && task == taskUrgent && g.State.NewestLeaf() > *known {
			if m := g.State.Member(c.Core.Me); m == nil || m.LeafNumber > *known {
				task.Drop(tx, e.Group)
				return tx.Err()
			}
			// Another device generated a key but may have stopped before notifying the admins. Send the
			// update again; a duplicate is harmless.
			task.SetNote(tx, e.Group, c.Core.NowMS(), leafChange{update: g.State.LeafUpdate()})
			return tx.Err()
		}
		u, err := g.State.NewLeaf(rand.Reader)
		if err != nil {
			return err
		}
		c.SaveState(tx, g)
		delivery := int64(0)
		if c.Core.Keys.ManyDevices() {
			delivery = c.addHandover(tx, g)
		}
		task.SetNote(tx, e.Group, c.Core.NowMS(), leafChange{update: u, delivery: delivery})
		return tx.Err()
	})
}
