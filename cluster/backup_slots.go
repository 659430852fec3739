package cluster

import (
	"bytes"
	"io"
	"maps"
	"slices"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// Slots keep moving between the snapshots of a backup, so no directory describes all of them. Each snapshot itself says which
// slots it has. A backup takes snapshots until every slot is in one, and a restore gives each slot to one swarm that has it.
// The other swarms delete their rows of it, as after any move.

// maxStateHead bounds the bytes of a snapshot that are read to learn its slots.
const maxStateHead = 1 << 20

// swarmCopies holds the open copies of a backup.
type swarmCopies map[ident.SwarmID]*swarmCopy

// put adds or replaces the copy of a swarm, which was opened after d was current. After an error it has released c.
func (copies swarmCopies) put(id ident.SwarmID, c *swarmCopy, d *directory.Directory) error {
	head := new(bytes.Buffer)
	r := io.TeeReader(io.LimitReader(c.state, maxStateHead), head)
	_, err := io.CopyN(io.Discard, r, int64(len(consensus.StatePrefix(0, 0))))
	if err == nil {
		c.holding, err = mailstore.ReadHolding(r)
	}
	if err != nil {
		c.release()
		return fault.Wrap(fault.Unavailable, "read its snapshot", err)
	}
	c.state = io.MultiReader(head, c.state)
	c.before = d
	if old := copies[id]; old != nil {
		old.release()
	}
	copies[id] = c
	return nil
}

// dropMerged releases the copies of swarms that d no longer lists.
func (copies swarmCopies) dropMerged(d *directory.Directory) {
	for id, c := range copies {
		if _, ok := d.Swarm(id); !ok {
			c.release()
			delete(copies, id)
		}
	}
}

// wanted returns the swarms that own slots in d, and either have no copy or own a slot that no copy has. The source of a move
// comes first: the slots that it has given away by then are in the destination's later snapshot.
func (copies swarmCopies) wanted(d *directory.Directory) (out []*directory.Swarm) {
	for _, r := range d.Slots {
		w, _ := d.Swarm(r.Swarm)
		switch {
		case slices.Contains(out, w) || copies.haveRange(r):
		case d.Moving != nil && d.Moving.From == w.ID:
			out = slices.Insert(out, 0, w)
		default:
			out = append(out, w)
		}
	}
	return out
}

func (copies swarmCopies) haveRange(r directory.SlotRange) bool {
	owner := copies[r.Swarm]
	if owner == nil {
		return false
	}
	// A copy that is behind may never get the slots. A move would have changed the range's bounds or its number.
	if owner.behind && slices.Contains(owner.before.Slots, r) {
		return true
	}
	for slot := r.First; slot <= r.Last; slot++ {
		if !copies.haveSlot(slot) {
			return false
		}
	}
	return true
}

// haveSlot reports whether a copy has every write to a slot that was acknowledged before the backup began.
func (copies swarmCopies) haveSlot(slot ident.Slot) bool {
	for id, c := range copies {
		// A swarm may have the slot frozen, or be behind, long after another has begun to serve it.
		owner, _ := c.before.SwarmOfSlot(slot)
		if owner.ID == id && c.holding.Has(slot) || !c.behind && c.holding.Serves(slot) {
			return true
		}
	}
	return false
}

// restoredSlots returns the owners of all slots after a restore. listed is from the backup's directory, and held has all
// its owners.
func restoredSlots(listed []directory.SlotRange, held map[ident.SwarmID]*statemachine.Holding) (out []directory.SlotRange) {
	for _, r := range listed {
		for slot := r.First; slot <= r.Last; slot++ {
			owner := r.Swarm // no other swarm's snapshot can claim a slot that this one serves
			if !held[owner].Serves(slot) {
				owner = latestHolder(slot, owner, held)
			}
			if len(out) == 0 || out[len(out)-1].Swarm != owner {
				out = append(out, directory.SlotRange{First: slot, Swarm: owner})
			}
			last := &out[len(out)-1]
			last.Last = slot
			last.Config = max(last.Config, r.Config)
		}
	}
	return out
}

// latestHolder returns the swarm with the latest rows of a slot, or listed if no other has later ones.
func latestHolder(slot ident.Slot, listed ident.SwarmID, held map[ident.SwarmID]*statemachine.Holding) ident.SwarmID {
	best := listed
	for _, id := range slices.Sorted(maps.Keys(held)) {
		if held[id].Has(slot) && (!held[best].Has(slot) || held[id].Version() > held[best].Version()) {
			best = id
		}
	}
	return best
}
