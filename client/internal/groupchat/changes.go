package groupchat

import (
	"context"
	"encoding/json"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/reason"
)

// pendingChange is a group change requested by this device. It is stored as JSON until it is committed.
type pendingChange struct {
	Change     []byte                `json:",omitempty"` // groups.Change
	Info       *Info                 `json:",omitempty"` // instead of Change: the info fields to set
	Seed       []byte                `json:",omitempty"` // seed of the invitation that Change opens
	Generation ident.GroupGeneration `json:",omitempty"` // done once the group is past this generation
	Leave      bool                  `json:",omitempty"` // instead of Change: ask the admins for removal
	Revoke     uint64                `json:",omitempty"` // instead of Change: capability serial to revoke
	Refused    int                   `json:",omitempty"` // number of rejections by the nodes
	KeepBans   bool                  `json:",omitempty"` // the invitation repeats a lost one, and lifts no ban
	// Rejoining lists the targets of a removal whose membership a rejoin has replaced in the meantime.
	Rejoining []ident.AccountID `json:",omitempty"`
}

// wantChange returns a pendingChange for ch, which must mean the same on any later head.
func wantChange(ch groups.Change) pendingChange { return pendingChange{Change: ch.Encode()} }

// queuePending queues a change. The caller must kick the group afterwards and can wait with waitChange.
func (c *Groups) queuePending(tx *store.Tx, id ident.GroupID, w pendingChange) (n int64, err error) {
	b, err := json.Marshal(w)
	if err != nil {
		return 0, fault.Wrap(fault.Internal, "encode group change", err)
	}
	ch := store.GroupChange{Group: id, Want: b, Since: c.core.NowMS()}
	tx.AddGroupChange(&ch)
	return ch.N, tx.Err()
}

func decodePending(b []byte) (w pendingChange, err error) {
	if err := json.Unmarshal(b, &w); err != nil {
		return w, fault.Wrap(fault.Corrupt, "read group change", err)
	}
	return w, nil
}

// on returns the change rebased on state s. Errors: Exists (nothing is left to do).
func (w *pendingChange) on(s *groups.State) (groups.Change, error) {
	if w.Generation != 0 && s.Generation() > w.Generation {
		return groups.Change{}, fault.New(fault.Exists, "change group", "generation %d has begun",
			s.Generation())
	}
	if w.Info != nil {
		return groups.Change{Kind: groups.KindInfo, Info: w.Info.on(s.Info())}, nil
	}
	ch, err := groups.DecodeChange(w.Change)
	if err == nil && w.KeepBans {
		return withoutBanned(s, ch)
	}
	if err == nil && len(w.Rejoining) > 0 {
		return followRejoins(s, ch, w.Rejoining), nil
	}
	if err != nil || ch.Kind != groups.KindRevokeInvite {
		return ch, err
	}
	out := groups.Change{Kind: groups.KindRemove, Ban: ch.Ban}
	for _, id := range ch.Accounts {
		if m := s.Member(id); m != nil { // it joined before its invitation was withdrawn
			out.Targets = append(out.Targets, groups.Target{Account: id, Joined: m.Joined})
		}
	}
	if len(out.Targets) > 0 {
		return out, nil
	}
	return ch, nil
}

// on returns old with the fields of i applied.
func (i *Info) on(old groups.Info) groups.Info {
	if i.Name != nil {
		old.Name = *i.Name
	}
	if i.Description != nil {
		old.About = *i.Description
	}
	if i.Picture != nil {
		old.Picture = *i.Picture
	}
	if i.Timer != nil {
		old.Timer = uint32(i.Timer.After.Seconds())
	}
	return old
}

// pending describes a change for display.
func (w *pendingChange) pending() (out []Pending) {
	if w.Leave {
		return []Pending{{Kind: "leave"}}
	}
	if w.Info != nil {
		return []Pending{{Kind: "info"}}
	}
	ch, err := groups.DecodeChange(w.Change)
	if err != nil {
		return nil
	}
	kinds := map[groups.Kind]string{groups.KindAdd: "add", groups.KindRemove: "remove",
		groups.KindRole: "role", groups.KindInfo: "info", groups.KindRekey: "rekey",
		groups.KindInvite: "invite", groups.KindRevokeInvite: "invite", groups.KindDisband: "disband"}
	kind := kinds[ch.Kind]
	var who []ident.AccountID
	for _, t := range ch.Targets {
		who = append(who, t.Account)
	}
	who = append(who, ch.Accounts...)
	if len(ch.Invite.For) > 0 {
		kind, who = "add", append(who, ch.Invite.Accounts()...)
	}
	if len(who) == 0 {
		return []Pending{{Kind: kind}}
	}
	for _, id := range who {
		out = append(out, Pending{Kind: kind, Account: id})
	}
	return out
}

// changer is the role that a group change requires.
type changer int

const (
	byAdmin changer = iota
	byMember
	// byAdminAtHead is for changes that depend on who is a member. A removal or a role names one membership, and
	// would do nothing if the account had been added again in a part of the log that this device has not read.
	byAdminAtHead
)

// changeGroup queues the changes that plan returns and waits until they are in the log. plan runs in a
// transaction. Errors: Denied (this account lacks the role, or this device was revoked), those of plan,
// Unavailable, ctx's.
func (c *Groups) changeGroup(ctx context.Context, id ident.GroupID, by changer, plan func(tx *store.Tx,
	g *group) ([]pendingChange, error)) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := c.core.Keys.CheckActive("change group"); err != nil {
		return err
	}
	id = c.newest(id)
	if by == byAdminAtHead {
		c.tryCatchUp(ctx, id)
	}
	var rows []int64
	err := c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		g, err := c.get(tx, id)
		if err != nil {
			return err
		}
		switch {
		case !g.opens():
			return fault.New(fault.Denied, "change group",
				"this account is not a member, or this device lacks the group's keys").Because(reason.NotMember)
		case by != byMember && !g.state.Admin():
			return fault.New(fault.Denied, "change group",
				"this account is not an admin of the group: ask an admin").Because(reason.NotAdmin)
		}
		all, err := plan(tx, g)
		if err != nil {
			return err
		}
		for _, w := range all {
			n, err := c.queuePending(tx, id, w)
			if err != nil {
				return err
			}
			rows = append(rows, n)
		}
		return nil
	})
	if err != nil {
		return err
	}
	c.kick(id)
	var first error
	for _, n := range rows {
		if err := c.waitChange(ctx, id, n); err != nil && first == nil {
			first = err
		}
	}
	return first
}

// waitChange waits until change n is in the log, or returns the reason why it was abandoned. It returns
// Unavailable as soon as the cluster is unreachable; the change then stays queued, as it does when ctx ends.
func (c *Groups) waitChange(ctx context.Context, id ident.GroupID, n int64) error {
	c.countWaiter(n, 1)
	defer c.countWaiter(n, -1)
	for {
		moved, changed := c.Moved.Watch(), c.core.Link.Changed.Watch()
		waits, lags := false, false
		err := c.core.View(func(tx *store.Tx) error {
			lags = lagging(tx, id)
			for _, ch := range tx.GroupChanges(id) {
				waits = waits || ch.N == n
			}
			return nil
		})
		if err != nil {
			return err
		}
		if !waits {
			return c.outcome(n)
		}
		if err := c.core.Keys.CheckActive("change group"); err != nil {
			return err
		}
		if lags {
			return errLagging
		}
		if _, cause := c.core.Link.Get(); cause != nil {
			return cause
		}
		select {
		case <-moved:
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// maxFailures limits the number of failure causes kept for waiters.
const maxFailures = 256

// outcome returns the reason why change n was abandoned, or nil.
func (c *Groups) outcome(n int64) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	err := c.failures[n]
	delete(c.failures, n)
	return err
}

// forgetChange drops a change that can never succeed, and reports whether a waiter will receive the cause.
func (c *Groups) forgetChange(tx *store.Tx, ch store.GroupChange, cause error) (heard bool) {
	tx.DropGroupChange(ch.N)
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.failures) >= maxFailures {
		clear(c.failures)
	}
	c.failures[ch.N] = cause
	return c.waiters[ch.N] > 0
}

// forgetSentChanges drops the changes whose commit may be stored, when the membership ends before this device has
// read the rest of the log. Reporting them as denied would claim that they had no effect.
func (c *Groups) forgetSentChanges(tx *store.Tx, g *group) {
	for _, ch := range tx.GroupChanges(g.ID) {
		if ch.Tried != [32]byte{} {
			c.forgetChange(tx, ch, fault.New(fault.Unavailable, "change group",
				"this account's membership ended while the change was being sent: ask a member whether it was applied"))
		}
	}
}

// giveUp drops a change that can never succeed. If it has no waiter, the user gets a notice.
func (c *Groups) giveUp(tx *store.Tx, fx *core.Effects, g *group, ch store.GroupChange, cause error) {
	if !c.forgetChange(tx, ch, cause) {
		c.emitNotice(fx, g, "a pending change was canceled: "+failureText(cause),
			reason.Of(reason.GroupChangeFailed, "cause", cause))
	}
	c.changed(fx, g.ID)
}

// countWaiter adjusts the number of waiters for change n.
func (c *Groups) countWaiter(n int64, by int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.waiters[n] += by; c.waiters[n] == 0 {
		delete(c.waiters, n)
	}
}

// completeChanges completes the pending changes that a commit carried out.
func (c *Groups) completeChanges(tx *store.Tx, fx *core.Effects, g *group, commit [32]byte) error {
	for _, ch := range tx.GroupChanges(g.ID) {
		if ch.Tried != commit {
			continue
		}
		if err := c.changeDone(tx, fx, g, ch); err != nil {
			return err
		}
	}
	return tx.Err()
}

// changeDone completes a committed change. For an invitation, it starts the delivery.
func (c *Groups) changeDone(tx *store.Tx, fx *core.Effects, g *group, ch store.GroupChange) error {
	tx.DropGroupChange(ch.N)
	c.changed(fx, g.ID)
	w, err := decodePending(ch.Want)
	if err != nil || w.Change == nil {
		return err
	}
	change, err := groups.DecodeChange(w.Change)
	if err != nil {
		return err
	}
	if w.Seed == nil {
		return c.dropOvertaken(tx, fx, g, ch, &change)
	}
	return c.invite(tx, fx, g, change.Invite, private.KeyOf([32]byte(w.Seed)))
}
