package member

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A revoked device still has the account's group keys. Each group therefore immediately starts a generation
// encrypted to a leaf key that the device never had. One of the remaining devices generates the key, hands it
// over to the others and sends it to the admins as urgent.

// DeviceRevoked starts the urgent key rotation in all groups, on the device that revoked the other one.
func (c *Engine) DeviceRevoked(tx *store.Tx) {
	c.urgent(tx, func(g *Group) (time.Duration, *uint32) {
		TaskReinvite.Set(tx, g.ID, c.After(ReinviteAfter))
		return 0, nil
	})
}

// DeviceRevokedElsewhere schedules the rotation on the other devices, in case the revoking device fails to.
func (c *Engine) DeviceRevokedElsewhere(tx *store.Tx) {
	c.urgent(tx, func(g *Group) (time.Duration, *uint32) {
		return retry.Jitter(c.Core.Tunables.RevokeWait, 2*c.Core.Tunables.RevokeWait),
			new(g.State.NewestLeaf())
	})
}

// urgent schedules a taskUrgent for every joined group. when returns its delay and the newest known leaf key.
func (c *Engine) urgent(tx *store.Tx, when func(*Group) (wait time.Duration, known *uint32)) {
	for g := range c.Stored(tx) {
		if g.Opens() {
			wait, known := when(g)
			c.replaceLeaf(tx, g.ID, g.State.NewestLeaf(), wait, known)
		}
	}
}

// replaceLeaf schedules a taskUrgent because a removed device has the leaf keys up to a number.
func (c *Engine) replaceLeaf(tx *store.Tx, id ident.GroupID, exposed uint32, wait time.Duration, known *uint32) {
	taskUrgent.SetNote(tx, id, c.After(wait), leafChange{known: known})
	taskExposed.SetNote(tx, id, c.After(repeatUrgentEvery), exposed)
}

// Exposed reports whether a device that was removed from this account still has g's current keys.
func (c *Engine) Exposed(tx *store.Tx, g *Group) bool {
	number, ok := taskExposed.Note(tx, g.ID)
	if !ok || !g.Opens() {
		return false
	}
	me := g.State.Member(c.Core.Me)
	return me != nil && me.LeafNumber <= number
}

// repeatUrgentEvery is the interval at which a device asks again for new keys. While no admin is online, the removed device
// or any member can push the note out of the group's mailbox with junk.
const repeatUrgentEvery = time.Hour

// renewExposed keeps the marker taskExposed, and repeats the note to the admins, until the group has new keys.
func (c *Engine) renewExposed(_ context.Context, e store.GroupTask) error {
	return c.UpdateForTask(e, func(tx *store.Tx, g *Group) error {
		if c.Exposed(tx, g) {
			taskExposed.reschedule(tx, g.ID, c.After(repeatUrgentEvery))
			c.RepeatUrgentLeaf(tx, g)
		} else {
			taskExposed.Drop(tx, g.ID)
		}
		return tx.Err()
	})
}

// RepeatUrgentLeaf sends the leaf key that excludes a removed device again, unless the log has it.
func (c *Engine) RepeatUrgentLeaf(tx *store.Tx, g *Group) {
	if c.Exposed(tx, g) && !taskUrgent.Has(tx, g.ID) {
		number, _ := taskExposed.Note(tx, g.ID)
		taskUrgent.SetNote(tx, g.ID, c.Core.NowMS(), leafChange{known: &number})
	}
}

const (
	// wantedAtOnce is the number of generations that a member can force without delay, by urgent leaf keys or by
	// rejoining. The next one waits for wantedPause and each further one twice as long, up to a week, when a
	// generation starts anyway.
	wantedAtOnce = 3
	wantedPause  = time.Hour
	// wantedMemory is the time from a member's last delay until its count is reset.
	wantedMemory = 7 * Day
)

// ApplyUrgentLeaf stores a leaf key that needs a new generation. The admins act on it in order of rank.
func (c *Engine) ApplyUrgentLeaf(tx *store.Tx, fx *core.Effects, g *Group, word *groups.Word,
	at unixms.Time) {
	waits := slices.ContainsFunc(urgentAsks(tx, g), func(ask store.GroupAsk) bool {
		return ask.Account == word.Account // both go into the same generation
	})
	if !c.SaveLeaf(tx, &store.GroupAsk{Group: g.ID, Kind: AskUrgent, Account: word.Account,
		Body: word.Leaf.Encode(), At: at}) {
		return
	}
	if !waits {
		c.CountWanted(tx, fx, g, word.Account)
	}
	c.hurryRekey(tx, g)
}

// CountWanted counts a generation forced by a member and records the earliest time at which it may start.
func (c *Engine) CountWanted(tx *store.Tx, fx *core.Effects, g *Group, who ident.AccountID) {
	earlier, _ := markerWanted.For(who).Note(tx, g.ID)
	if earlier.From > unixms.Of(fx.Now) {
		return // only time raises a delay, or a stolen device could postpone its own exclusion by a week at once
	}
	n := int(earlier.Count) + 1
	pause := time.Duration(0)
	if more := n - wantedAtOnce; more > 0 {
		pause = retry.Backoff(more-1, wantedPause, GenerationLife)
		if more == 1 {
			name := c.NameOf(tx, g.ID, who)
			fx.Emit(core.Event{Kind: core.EventNotice, Group: new(c.ConversationOf(tx, g.ID)),
				Text: "group " + g.State.Info().Name + ": " +
					name + " keeps forcing key changes in the group. They are now delayed more and more " +
					"for this member; remove the member to stop them",
				Reason: reason.Of(reason.InGroup, "group", g.State.Info().Name, "cause",
					reason.Of(reason.GroupKeysForced, "name", name))})
		}
	}
	note := forcedRekeys{Count: uint8(min(n, 255)), From: unixms.Of(fx.Now.Add(pause))}
	markerWanted.For(who).SetNote(tx, g.ID, c.After(pause+wantedMemory), note)
}

// CountLate counts another generation for members whose urgent leaf keys missed the one that just started.
func (c *Engine) CountLate(tx *store.Tx, fx *core.Effects, g *Group) {
	counted := map[ident.AccountID]bool{}
	for _, ask := range urgentAsks(tx, g) {
		if !counted[ask.Account] {
			counted[ask.Account] = true
			c.CountWanted(tx, fx, g, ask.Account)
		}
	}
}

// forcedRekeys is the note of markerWanted.
type forcedRekeys struct {
	Count uint8       // of the generations that the member has forced recently
	From  unixms.Time // the earliest start of the last one
}

// WantedFrom returns the earliest start of a generation forced by a member, or 0 if there is no delay.
func WantedFrom(tx *store.Tx, id ident.GroupID, who ident.AccountID) unixms.Time {
	note, _ := markerWanted.For(who).Note(tx, id)
	return note.From
}

// hurryRekey schedules a generation for pending urgent leaf keys. It waits for this admin's turn, the current
// generation's minimum age and the requester's delay, so that no member can keep the group busy rekeying.
func (c *Engine) hurryRekey(tx *store.Tx, g *Group) {
	asks := urgentAsks(tx, g)
	if len(asks) == 0 {
		return
	}
	now, first := c.Core.NowMS(), unixms.Time(math.MaxInt64)
	for _, ask := range asks {
		first = min(first, WantedFrom(tx, g.ID, ask.Account))
	}
	soon := max(time.Duration(Rank(g.State))*c.Core.Tunables.AdminDelay, first.Sub(now))
	if rest, ok := markerRest.Due(tx, g.ID); ok {
		soon = max(soon, rest.Sub(now))
	}
	if due, ok := taskRekey.Due(tx, g.ID); !ok || due.Sub(now) > soon {
		taskRekey.Set(tx, g.ID, c.After(soon))
	}
}

// urgentAsks returns the pending urgent leaf keys, if this account is an admin.
func urgentAsks(tx *store.Tx, g *Group) []store.GroupAsk {
	if !g.Admin() {
		return nil
	}
	return slices.DeleteFunc(tx.GroupAsks(g.ID), func(ask store.GroupAsk) bool {
		u, err := groups.DecodeLeafUpdate(ask.Body)
		return ask.Kind != AskUrgent || err != nil || !g.State.AcceptsLeaf(u) || g.LocksOut(u)
	})
}

// maxLeaves limits a member's pending leaf keys. Its devices may generate several concurrently.
const maxLeaves = 8

// SaveLeaf stores a member's leaf key, evicting its oldest beyond maxLeaves, and reports whether it is new.
func (c *Engine) SaveLeaf(tx *store.Tx, leaf *store.GroupAsk) bool {
	if !tx.AddGroupAsk(leaf) {
		return false
	}
	all := slices.DeleteFunc(tx.GroupAsks(leaf.Group), func(ask store.GroupAsk) bool {
		return !OfLeaf(&ask) || ask.Account != leaf.Account
	})
	for _, ask := range all[:max(len(all)-maxLeaves, 0)] {
		tx.DropGroupAsk(ask.N)
	}
	return true
}

// LocksOut reports whether committing u would lock this device out: u is a leaf key of its own account that it
// does not have. The device that made the key commits it.
func (g *Group) LocksOut(u *groups.LeafUpdate) bool {
	return u.Account == g.State.Self() && !g.State.HasLeaf(u)
}
