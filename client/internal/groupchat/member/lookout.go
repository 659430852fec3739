package member

import (
	"slices"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/client/internal/succession"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A Lookout says where and from when a device has to look for the record of a take-over. It is the JSON of TaskLookout.
type Lookout struct {
	Key   []byte      // the groups.SuccessionKey of the generation that the admins may have abandoned
	Clear unixms.Time // no take-over takes effect before
	// Ended is the time of the first commit of an admin after Clear, which may have come too late; 0: there is none.
	Ended unixms.Time `json:",omitempty"`
}

// LookoutOf returns a group's Lookout, or false if the device has nothing to look for. Without keys it is that of the
// groups document.
func (c *Engine) LookoutOf(tx *store.Tx, g *Group) (Lookout, bool) {
	if !c.Followable(tx, g) || c.Stranded(tx, g.ID) {
		return Lookout{}, false
	}
	if l, ok := TaskLookout.Note(tx, g.ID); ok {
		return l, true
	}
	if g.State == nil {
		return c.sharedLookout(tx, g)
	}
	active := WatchOf(tx, g.ID).Active
	return Lookout{Key: g.State.SuccessionKey().Encode(), Clear: succession.ClearAfter(active)}, active != 0
}

// SetLookout stores a Lookout and schedules the next look: from when a member can claim the group, and not before next.
func (c *Engine) SetLookout(tx *store.Tx, g *Group, l Lookout, next unixms.Time) {
	TaskLookout.SetNote(tx, g.ID, max(next, l.Clear.Add(-succession.Notice)), l)
}

// scheduleLookout ensures that TaskLookout exists if there is something to look for.
func (c *Engine) scheduleLookout(tx *store.Tx, g *Group) {
	if l, ok := c.LookoutOf(tx, g); ok && !TaskLookout.Has(tx, g.ID) {
		c.SetLookout(tx, g, l, 0)
	}
}

// LookSoon brings the next look forward if a take-over may have taken effect.
func (c *Engine) LookSoon(tx *store.Tx, g *Group) {
	if l, ok := c.LookoutOf(tx, g); ok && c.Core.NowMS() >= l.Clear {
		c.SetLookout(tx, g, l, c.Core.NowMS())
	}
}

// ResetLookout replaces a group's Lookout by that of its present state.
func (c *Engine) ResetLookout(tx *store.Tx, g *Group) {
	TaskLookout.Drop(tx, g.ID)
	c.scheduleLookout(tx, g)
}

// moveLookout applies an admin's commit. If a take-over may have preceded it, the device first looks where it was.
func (c *Engine) moveLookout(tx *store.Tx, g *Group, commit unixms.Time) {
	switch l, ok := TaskLookout.Note(tx, g.ID); {
	case !ok || commit < l.Clear:
		c.ResetLookout(tx, g)
	case l.Ended == 0:
		l.Ended = commit
		c.SetLookout(tx, g, l, 0)
	}
}

func (c *Engine) sharedLookout(tx *store.Tx, g *Group) (Lookout, bool) {
	b, _ := c.Core.Docs(tx).Get(devicesync.GroupLookout, string(g.ID[:]))
	if len(b) != groups.SuccessionKeySize+8 {
		return Lookout{}, false
	}
	return Lookout{Key: b[:groups.SuccessionKeySize], Clear: unixms.Time(devicesync.AsUint(b[groups.SuccessionKeySize:]))}, true
}

// ShareLookout writes a group's Lookout to the groups document, for a device that recovers the account. It is not called
// for each generation, because the nodes would see all members write to their mailboxes right after a commit.
func (c *Engine) ShareLookout(tx *store.Tx, g *Group) error {
	l, ok := c.LookoutOf(tx, g)
	if shared, _ := c.sharedLookout(tx, g); !ok || slices.Equal(shared.Key, l.Key) {
		return nil
	}
	return c.Core.Docs(tx).Set(c.Core.NowMS(), devicesync.GroupLookout, string(g.ID[:]),
		slices.Concat(l.Key, devicesync.Uint(uint64(l.Clear))))
}
