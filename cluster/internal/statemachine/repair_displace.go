package statemachine

import (
	"math"
	"slices"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// displace removes the commits after joint to make way for lost, if they are not final. key has signed the request.
func (x *run) displace(joint *link, lost []link, key [32]byte) *fault.Error {
	g, s := x.box.group, x.repairState()
	if !x.afterRestore() || !slices.ContainsFunc(lost, func(l link) bool { return !l.isJoin() }) {
		return refuseRepair(fault.Stale, "the log continues after commit %d", joint.Index)
	}
	var later []envelope.Seq
	for seq, e := range x.envelopes(envelope.GroupLog) {
		if seq > joint.stored && e.storedAt > s.restored {
			later = append(later, seq)
		}
	}
	count := g.index - joint.Index
	onlyJoins := count <= uint64(s.joins)
	// The restore had not revived the keys of later generations, so the anchor loses nothing to their holders.
	byAnchor := key == s.anchor && joint.Generation > s.anchorGeneration
	if uint64(len(later)) != count || !onlyJoins && !byAnchor {
		return refuseRepair(fault.Stale, "the log continues after commit %d", joint.Index)
	}
	for _, seq := range later {
		x.discard(envelope.GroupLog, seq)
	}
	if onlyJoins {
		g.joins -= uint32(count)
		s.joins -= uint32(count)
		x.undoJoins(joint.Index)
	} else {
		x.returnTo(joint)
	}
	g.index, g.last = joint.Index, joint.hash
	g.serial = min(g.serial, envelope.Serial(joint.Index, math.MaxUint8))
	h := x.box.head(envelope.GroupLog)
	h.seq = joint.stored
	x.box.setHead(h)
	return nil
}

// spentPlace is the place in the serial of a capability that was spent on the join with the serial's index.
const spentPlace = math.MaxUint8

// undoJoins deletes the capabilities that the joins after an index have delegated, and gives back those that they have spent. A
// guest has no other key with which to join or to ask.
func (x *run) undoJoins(index uint64) {
	x.eachCapability(func(row []byte, c capability) bool {
		if c.serial>>8 > index && uint8(c.serial) == spentPlace {
			c.serial, c.revoked = 0, false
			x.m.tx.Put(TableGroupKey, row, (&groupKey{use: useDelegate, cap: c}).encode())
		}
		return true
	})
	x.dropDelegates(func(c capability) bool { return c.serial>>8 > index })
}

// returnTo undoes what admins have done since joint. The anchor's Regrant brings back the capabilities.
func (x *run) returnTo(joint *link) {
	g := x.box.group
	x.eachSlot(func(s staged) bool {
		generation, taken := s.e.committedIn()
		if s.seq > joint.stored {
			x.discard(envelope.GroupSlots, s.seq)
		} else if taken && generation == joint.Generation && s.e.expiry != 0 {
			x.m.setExpiry(x.box, envelope.GroupSlots, s.seq, s.e, 0)
		}
		return true
	})
	x.dropDelegates(func(capability) bool { return true })
	x.m.tx.Delete(TablePast, pastKey(x.box.owner, joint.Admin))
	x.box.authority = joint.Admin
	g.generation, g.read, g.write, g.mod = joint.Generation, joint.Read, joint.Write, joint.Mod
	g.ended, g.floor, g.joins, g.repair.joins = false, 0, 0, 0
	x.revoked()
}

// discard removes an envelope and its hash.
func (x *run) discard(ns envelope.Namespace, seq envelope.Seq) {
	e, _ := x.header(x.box.owner, ns, seq)
	x.m.erase(x.box, ns, seq, &e)
}

// dropDelegates deletes the delegates that match, so that their keys count as unused.
func (x *run) dropDelegates(match func(capability) bool) {
	x.eachCapability(func(row []byte, c capability) bool {
		if match(c) {
			x.m.tx.Delete(TableGroupKey, row)
			x.box.group.caps--
		}
		return true
	})
}

// release makes the keys of a lost commit count as unused. A former member knows their public halves, and could have made
// them delegates, or keys of a commit that was displaced since.
func (x *run) release(keys ...[32]byte) {
	g := x.box.group
	for _, key := range keys {
		if slices.Contains([][32]byte{g.read, g.write, g.mod, x.box.authority}, key) {
			continue
		}
		if k, ok := x.groupKey(x.box.owner, key); ok && k.use == useDelegate {
			g.caps--
		}
		x.m.tx.Delete(TableGroupKey, pastKey(x.box.owner, key))
		x.m.tx.Delete(TablePast, pastKey(x.box.owner, key))
	}
}
