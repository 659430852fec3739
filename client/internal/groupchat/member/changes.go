package member

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

// PendingChange is a group change requested by this device. It is stored as JSON until it is committed.
type PendingChange struct {
	Change     []byte                `json:",omitempty"` // groups.Change
	Info       *Info                 `json:",omitempty"` // instead of Change: the info fields to set
	Seed       []byte                `json:",omitempty"` // seed of the invitation that Change opens
	Generation ident.GroupGeneration `json:",omitempty"` // done once the group is past this generation
	Leave      bool                  `json:",omitempty"` // instead of Change: ask the admins for removal
	LeftIn     ident.GroupGeneration `json:",omitempty"` // the generation in which an admin has stored that request
	Revoke     uint64                `json:",omitempty"` // instead of Change: capability serial to revoke
	Refused    int                   `json:",omitempty"` // number of rejections by the nodes
	KeepBans   bool                  `json:",omitempty"` // the invitation repeats a lost one, and lifts no ban
	// IfInvited restricts an addition or an invitation to the accounts that are still invited.
	IfInvited bool `json:",omitempty"`
	// Rejoining lists the targets of a removal whose membership a rejoin has replaced in the meantime.
	Rejoining []ident.AccountID `json:",omitempty"`
}

// WantChange returns a PendingChange for ch, which must mean the same on any later head.
func WantChange(ch groups.Change) PendingChange { return PendingChange{Change: ch.Encode()} }

// QueuePending queues a change. The caller must kick the group afterwards and can wait with WaitChange.
func (c *Engine) QueuePending(tx *store.Tx, id ident.GroupID, w PendingChange) (n int64, err error) {
	b, err := json.Marshal(w)
	if err != nil {
		return 0, fault.Wrap(fault.Internal, "encode group change", err)
	}
	ch := store.GroupChange{Group: id, Want: b, Since: c.Core.NowMS()}
	tx.AddGroupChange(&ch)
	return ch.N, tx.Err()
}

// DecodePending parses the Want of a store.GroupChange. Errors: Corrupt.
func DecodePending(b []byte) (w PendingChange, err error) {
	if err := json.Unmarshal(b, &w); err != nil {
		return w, fault.Wrap(fault.Corrupt, "read group change", err)
	}
	return w, nil
}

// WaitChange waits until change n is in the log, or returns the reason why it was abandoned. It returns
// Unavailable as soon as the cluster is unreachable; the change then stays queued, as it does when ctx ends.
// On a device that is offline by choice, queueing the change is all that the caller expects.
func (c *Engine) WaitChange(ctx context.Context, id ident.GroupID, n int64) error {
	if c.Core.CheckNotOffline() != nil {
		return nil
	}
	c.countWaiter(n, 1)
	defer c.countWaiter(n, -1)
	for {
		moved, changed := c.Moved.Watch(), c.Core.Link.Changed.Watch()
		waits, lags := false, false
		err := c.Core.View(func(tx *store.Tx) error {
			lags = Lagging(tx, id)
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
		if err := c.Core.Keys.CheckActive("change group"); err != nil {
			return err
		}
		if lags {
			return errLagging
		}
		if cause := c.Core.Obstacle(); cause != nil {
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
func (c *Engine) outcome(n int64) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	err := c.failures[n]
	delete(c.failures, n)
	return err
}

// forgetChange drops a change that can never succeed, and reports whether a waiter will receive the cause.
func (c *Engine) forgetChange(tx *store.Tx, ch store.GroupChange, cause error) (heard bool) {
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
func (c *Engine) forgetSentChanges(tx *store.Tx, g *Group) {
	for _, ch := range tx.GroupChanges(g.ID) {
		if ch.Tried != [32]byte{} {
			c.forgetChange(tx, ch, fault.New(fault.Unavailable, "change group",
				"this account's membership ended while the change was being sent: ask a member whether it was applied"))
		}
	}
}

// GiveUp drops a change that can never succeed. If it has no waiter, the user gets a notice.
func (c *Engine) GiveUp(tx *store.Tx, fx *core.Effects, g *Group, ch store.GroupChange, cause error) {
	if !c.forgetChange(tx, ch, cause) {
		c.EmitNotice(tx, fx, g, "a pending change was canceled: "+FailureText(cause),
			reason.Of(reason.GroupChangeFailed, "cause", cause))
	}
	c.Changed(tx, fx, g.ID)
}

// countWaiter adjusts the number of waiters for change n.
func (c *Engine) countWaiter(n int64, by int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.waiters[n] += by; c.waiters[n] == 0 {
		delete(c.waiters, n)
	}
}

// Concern returns the subjects of a change, which order it relative to other changes, and whether the change
// is a removal.
func Concern(row *store.GroupChange) (about []string, removal bool) {
	w, err := DecodePending(row.Want)
	if err != nil {
		return nil, false
	}
	if w.Info != nil {
		return []string{"info"}, false
	}
	ch, err := groups.DecodeChange(w.Change)
	if err != nil {
		return nil, false
	}
	for _, id := range AccountsOf(&ch) {
		about = append(about, string(id[:]))
	}
	return about, ch.Kind == groups.KindRemove || ch.Kind == groups.KindRevokeInvite
}

// AccountsOf returns all accounts that a change concerns.
func AccountsOf(ch *groups.Change) []ident.AccountID {
	out := append(Targets(ch), ch.Accounts...)
	for i := range ch.Adds {
		out = append(out, ch.Adds[i].Member.Account)
	}
	return append(out, ch.Invite.Accounts()...)
}

// Targets returns the accounts whose memberships a change names.
func Targets(ch *groups.Change) (out []ident.AccountID) {
	for _, t := range ch.Targets {
		out = append(out, t.Account)
	}
	return out
}

// HasPendingChange reports whether a queued change concerns an account, such as one that withdraws its
// invitation.
func HasPendingChange(tx *store.Tx, id ident.GroupID, who ident.AccountID) bool {
	return slices.ContainsFunc(tx.GroupChanges(id), func(row store.GroupChange) bool {
		about, _ := Concern(&row)
		return slices.Contains(about, string(who[:]))
	})
}

// FailureText returns the text of cause without the operation, for display next to the change.
func FailureText(cause error) string { return strings.TrimPrefix(cause.Error(), "change group: ") }

// CountRoutine returns how many of the changes that CountBusy counts are weekly generations, which nobody is waiting for.
func (c *Engine) CountRoutine(tx *store.Tx) (n int) {
	if tx.CountGroupChanges() == 0 {
		return 0
	}
	for g := range c.Stored(tx) {
		rows := tx.GroupChanges(g.ID)
		if len(rows) != 1 || len(urgentAsks(tx, g)) > 0 {
			continue
		}
		// Only a plain new generation has a Generation. A command that requests one uses WaitChange.
		if w, err := DecodePending(rows[0].Want); err == nil && w.Generation != 0 {
			n++
		}
	}
	return n
}
