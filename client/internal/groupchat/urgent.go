package groupchat

import (
	"encoding/binary"
	"math"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A device that was shut out of the account still has the account's keys in its groups. So each group gets a
// generation at once that is sealed to a leaf key which the device never had: one of the remaining devices
// makes the key, hands it over to the others and tells the admins that it is urgent.

// DeviceRevoked begins that in all groups, on the device that shut the other one out.
func (c *Groups) DeviceRevoked(tx *store.Tx) {
	c.urgent(tx, func(*group) (time.Duration, []byte) { return 0, nil })
}

// DeviceRevokedElsewhere begins it later on the remaining devices, if the one that shut the other out has not
// by then.
func (c *Groups) DeviceRevokedElsewhere(tx *store.Tx) {
	c.urgent(tx, func(g *group) (time.Duration, []byte) {
		return retry.Jitter(c.core.Tunables.RevokeWait, 2*c.core.Tunables.RevokeWait),
			binary.BigEndian.AppendUint32(nil, g.state.NewestLeaf())
	})
}

// urgent writes an taskUrgent for every group that the account is in; when says how long it waits and what
// leaf key is known.
func (c *Groups) urgent(tx *store.Tx, when func(*group) (wait time.Duration, known []byte)) {
	for _, id := range tx.GroupIDs() {
		g, err := c.get(tx, id)
		if err != nil {
			c.core.Log.Error("group keys not rotated after a device was revoked", "error", err)
			continue
		}
		if g.state == nil || Status(g.Status) != Joined {
			continue
		}
		wait, known := when(g)
		c.setTask(tx, id, taskUrgent, wait, known)
	}
	c.WakeScheduler()
}

// knownLeaf returns the newest leaf key that there was when an taskUrgent was written; false if this device
// has to make one in any case.
func knownLeaf(note []byte) (number uint32, ok bool) {
	if len(note) != 4 {
		return 0, false
	}
	return binary.BigEndian.Uint32(note), true
}

const (
	// wantedAtOnce is how many generations a member gets as soon as can be, with urgent leaf keys or because
	// it returns with new keys. The next one waits for wantedPause, and each further one for twice as long,
	// up to a week: then one begins anyway.
	wantedAtOnce = 3
	wantedPause  = time.Hour
	// wantedMemory is how long after its last pause a member has to be quiet to be as trusted as before.
	wantedMemory = 7 * groupDay
)

// applyUrgentLeaf keeps a leaf key that wants a generation of its own. The admins take it up one after the
// other.
func (c *Groups) applyUrgentLeaf(tx *store.Tx, fx *core.Effects, g *group, word *groups.Word,
	at unixms.Time) {
	waits := slices.ContainsFunc(urgentAsks(tx, g), func(ask store.GroupAsk) bool {
		return ask.Account == word.Account // both go into the same generation
	})
	if !c.saveLeaf(tx, &store.GroupAsk{Group: g.ID, Kind: askUrgent, Account: word.Account,
		Body: word.Leaf.Encode(), At: at}) {
		return
	}
	if !waits {
		c.countWanted(tx, fx, g, word.Account)
	}
	c.hurryRekey(tx, g)
}

// countWanted notes that a member wants another generation, and until when that waits.
func (c *Groups) countWanted(tx *store.Tx, fx *core.Effects, g *group, who ident.AccountID) {
	n := 1
	if e, ok := tx.GroupTask(g.ID, taskWanted+who.String()); ok && len(e.Note) == wantedNote {
		n += int(e.Note[0])
	}
	pause := time.Duration(0)
	if more := n - wantedAtOnce; more > 0 {
		pause = min(wantedPause<<min(more-1, 8), generationLife)
		if more == 1 {
			name := c.people.Name(tx, who)
			if name == "" {
				name = core.Short(who)
			}
			fx.Emit(core.Event{Kind: core.EventNotice, Group: &g.ID,
				Text: "group " + g.state.Info().Name + ": " +
					name + " keeps forcing key changes in the group. They are now delayed more and more " +
					"for " +
					"this member; remove the member to stop them"})
		}
	}
	note := binary.BigEndian.AppendUint64([]byte{byte(min(n, 255))}, uint64(unixms.Of(fx.Now.Add(pause))))
	c.setTask(tx, g.ID, taskWanted+who.String(), pause+wantedMemory, note)
}

// countLate counts a further generation for those whose urgent leaf keys came too late for the one that has
// begun.
func (c *Groups) countLate(tx *store.Tx, fx *core.Effects, g *group) {
	counted := map[ident.AccountID]bool{}
	for _, ask := range urgentAsks(tx, g) {
		if !counted[ask.Account] {
			counted[ask.Account] = true
			c.countWanted(tx, fx, g, ask.Account)
		}
	}
}

// wantedNote is the size of taskWanted's note: how many generations the member wanted lately, and when the
// last of them may begin.
const wantedNote = 1 + 8

// wantedFrom returns when the generation may begin that a member wants; 0: now.
func wantedFrom(tx *store.Tx, id ident.GroupID, who ident.AccountID) unixms.Time {
	e, ok := tx.GroupTask(id, taskWanted+who.String())
	if !ok || len(e.Note) != wantedNote {
		return 0
	}
	return unixms.Time(binary.BigEndian.Uint64(e.Note[1:]))
}

// hurryRekey begins a generation for the urgent leaf keys that wait, if there are any: as soon as it is this
// admin's turn, the generation that is has lasted a little, and it is not too early for whoever wants it. No
// member keeps all others busy.
func (c *Groups) hurryRekey(tx *store.Tx, g *group) {
	asks := urgentAsks(tx, g)
	if len(asks) == 0 {
		return
	}
	now, first := c.core.NowMS(), unixms.Time(math.MaxInt64)
	for _, ask := range asks {
		first = min(first, wantedFrom(tx, g.ID, ask.Account))
	}
	soon := max(time.Duration(rank(g.state))*c.core.Tunables.AdminDelay, first.Sub(now))
	if rest, ok := tx.GroupTask(g.ID, taskRest); ok {
		soon = max(soon, rest.Due.Sub(now))
	}
	if e, ok := tx.GroupTask(g.ID, taskRekey); !ok || e.Due.Sub(now) > soon {
		c.setTask(tx, g.ID, taskRekey, soon, nil)
		c.WakeScheduler()
	}
}

// urgentAsks returns the urgent leaf keys that still wait, if this account is an admin.
func urgentAsks(tx *store.Tx, g *group) []store.GroupAsk {
	if !g.admin() {
		return nil
	}
	return slices.DeleteFunc(tx.GroupAsks(g.ID), func(ask store.GroupAsk) bool {
		m := g.state.Member(ask.Account)
		u, err := groups.DecodeLeafUpdate(ask.Body)
		return ask.Kind != askUrgent || m == nil || err != nil || u.Number <= m.LeafNumber
	})
}

// maxLeaves is how many leaf keys of a member wait for a generation: its devices may draw some at once.
const maxLeaves = 8

// saveLeaf keeps a leaf key that a member sent, in place of its oldest if there are too many, and reports
// whether it is new.
func (c *Groups) saveLeaf(tx *store.Tx, leaf *store.GroupAsk) bool {
	if !tx.AddGroupAsk(leaf) {
		return false
	}
	all := slices.DeleteFunc(tx.GroupAsks(leaf.Group), func(ask store.GroupAsk) bool {
		return !ofLeaf(&ask) || ask.Account != leaf.Account
	})
	for _, ask := range all[:max(len(all)-maxLeaves, 0)] {
		tx.DropGroupAsk(ask.N)
	}
	return true
}

func ofLeaf(ask *store.GroupAsk) bool { return ask.Kind == askLeaf || ask.Kind == askUrgent }

// leavesAsked returns the leaf keys that members sent, the urgent ones before the others.
func leavesAsked(tx *store.Tx, id ident.GroupID) (out []store.GroupAsk) {
	late := []store.GroupAsk{}
	for _, ask := range tx.GroupAsks(id) {
		switch ask.Kind {
		case askUrgent:
			out = append(out, ask)
		case askLeaf:
			late = append(late, ask)
		}
	}
	return append(out, late...)
}
