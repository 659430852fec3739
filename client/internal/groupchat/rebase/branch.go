package rebase

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A fork is a state and a log of the nodes that lacks its newest commits.
type fork struct {
	own    *groups.State
	key    member.SeedKey // reads the log
	log    []envelope.Envelope
	common uint64 // the number of commits that both have
}

// diverges reports whether the nodes' log has continued, so that the lost commits can no longer be stored.
func (f *fork) diverges() bool { return uint64(len(f.log)) > f.common }

// rebase moves this device to the nodes' log. Unless forced, it does so only if it is an admin there and so
// can repeat the lost changes.
func (w *comparison) rebase(ctx context.Context, f *fork, forced bool) error {
	if err := w.confirmEnd(ctx, f); err != nil {
		return err
	}
	if err := w.c.HearFromDevices(ctx); err != nil { // their leaf keys may be in the nodes' log
		return err
	}
	slots, err := w.FetchAll(ctx, f.key, envelope.GroupSlots, f.beforeGeneration(), f.log[len(f.log)-1].Seq)
	if err != nil {
		return err
	}
	var in *groups.Invitation
	if err := w.c.Core.View(func(tx *store.Tx) error {
		g, err := w.c.Get(tx, w.Group)
		if err == nil && f.current(g) {
			f.own = g.State.Clone()
			in, _ = groups.DecodeInvitation(g.Record.UsedInvitation(g.Joined()).Secret) // nil if it is erased
		}
		return err
	}); err != nil {
		return err
	}
	s, err := f.own.Rebase(w.c.Core.Net.Now(), w.c.Core.Cluster.ID, member.Bodies(f.log), slots, in)
	if err != nil && !errors.Is(err, fault.Denied) {
		return err
	}
	if !forced && (s == nil || !s.Admin()) {
		return nil
	}
	return w.c.Core.Update(func(tx *store.Tx, fx *core.Effects) error {
		g, err := w.c.Get(tx, w.Group)
		if err != nil || !f.current(g) {
			return err
		}
		w.abandonBranch(tx, fx, g, f)
		if s == nil {
			return w.c.strand(tx, fx, g, f)
		}
		return w.c.enterBranch(tx, fx, g, f, s)
	})
}

// current reports whether g is still at the head of f.own.
func (f *fork) current(g *member.Group) bool {
	if g.State == nil {
		return false
	}
	_, was := f.own.Head()
	_, is := g.State.Head()
	return was == is
}

// beforeGeneration returns a sequence number that precedes the slots of the last common generation.
func (f *fork) beforeGeneration() (seq envelope.Seq) {
	last, _ := envelope.DecodeCommit(f.log[f.common-1].Body) // State.Common has decoded it
	start := member.GenerationStart(f.log, last.Generation)
	for _, e := range f.log {
		if e.Seq < start.Seq {
			seq = e.Seq
		}
	}
	return seq
}

// confirmEnd requires most replicas to end their logs as f.log does. One node could withhold commits to make a
// device return to the keys of a removed member.
func (w *comparison) confirmEnd(ctx context.Context, f *fork) error {
	last := f.log[len(f.log)-1]
	agree := 0
	for range member.LogWitnesses {
		w.c.Core.Net.Elsewhere(w.ID)
		res, err := w.ReadLinearizable(ctx, member.Subscription{Key: f.key.Seed, Cursor: last.Seq - 1},
			member.Namespaces[:1], 2)
		if err != nil {
			return err
		}
		same := len(res.Envelopes) > 0 && envelope.CommitHash(res.Envelopes[0].Body) == envelope.CommitHash(last.Body)
		if same && (len(res.Envelopes) == 1 || f.diverges()) {
			agree++
		}
	}
	if 2*agree <= member.LogWitnesses {
		return fault.New(fault.Unavailable, "compare group logs", "the replicas disagree")
	}
	return nil
}

// unreadableSince returns the time after which the nodes may have stored messages that depend on the abandoned commits. head is
// the number of the last of those, and f must diverge.
func (f *fork) unreadableSince(head envelope.Seq, loss statedLoss) unixms.Time {
	// Numbers begin again at the time of a restore. A later head was in force on the nodes until a repair displaced it.
	if loss.recent && head >= envelope.Seq(loss.restored) {
		return max(loss.restored, f.log[f.common-1].StoredAt)
	}
	return f.log[f.common].StoredAt
}

// abandonBranch discards what depends on the commits that the nodes have lost.
func (w *comparison) abandonBranch(tx *store.Tx, fx *core.Effects, g *member.Group, f *fork) {
	w.Confirmer.Abort()
	fx.Then(w.Confirmer.Abort) // a subscription may have begun at the old cursor meanwhile
	w.ForgetAhead()
	w.Stuck.Store(false)
	tx.TruncateJournal(w.ID, f.common)
	tx.DropKeptCommits(g.ID, f.common)
	tx.DropGroupVouches(g.ID, f.common)
	if f.diverges() { // members drop messages that name a commit which their log has replaced
		w.c.Outbox.ResendSince(tx, fx, g.ID.Key(), f.unreadableSince(g.HeadSeq, w.c.statedLoss()))
	}
	// The nodes' log may have other keys under the same generation number.
	for _, delivery := range tx.DeliveriesTo(g.ID.Key(), store.DeliveryGroup) {
		tx.SealDelivery(delivery.ID, nil, 0)
	}
	w.c.EmitNotice(tx, fx, g, "the cluster has lost recent changes of the group in a restore: this device continues "+
		"with the group as the cluster has it, and admins who saw those changes repeat them",
		reason.Of(reason.ClusterRestored))
	w.c.Changed(tx, fx, g.ID)
	w.c.Core.Doubt(tx, fx)
}

// enterBranch installs s, the account's state on the nodes' log.
func (c *Rebaser) enterBranch(tx *store.Tx, fx *core.Effects, g *member.Group, f *fork, s *groups.State) error {
	changes := lostSince(s, g.State, f)
	if err := errors.Join(c.NoteRevived(tx, g.ID, revivedBy(changes)), c.noteLost(tx, g.ID, changes)); err != nil {
		return err
	}
	lost := g.Joined()
	index, _ := s.Head()
	at := f.log[index-1].Seq
	g.State, g.Cursor, g.HeadSeq, g.AdminCursor, g.Tail, g.Warning = s, at, at, 0, nil, ""
	c.SaveState(tx, g)
	member.NotePosters(tx, g, f.log[index-1].Body)
	member.MarkerQuiet.Drop(tx, g.ID)
	member.TaskCompare.Set(tx, g.ID, c.After(member.CompareAfter)) // to repeat the notes to the admins
	if g.Leaving {
		return tx.Err()
	}
	if g.Joined() != lost {
		g.Record.Undo(lost)
		g.Record.Admit(g.Joined())
	}
	c.AnnounceKeys(tx, g) // a device that was linked since the backup cannot use the earlier handovers
	if err := c.WriteGroup(tx, g); err != nil {
		return err
	}
	return c.Settle(tx, fx, g)
}

// strand handles a log without the account's keys. If the restore has undone a self-join, the device repeats it.
// Otherwise it asks for keys, or an admin invites the account again.
func (c *Rebaser) strand(tx *store.Tx, fx *core.Effects, g *member.Group, f *fork) error {
	joined := g.Joined()
	in := g.Record.UsedInvitation(joined)
	if joined > f.common {
		g.Record.Undo(joined)
	}
	if err := errors.Join(c.EraseKeys(tx, g), c.Settle(tx, fx, g)); err != nil {
		return err
	}
	usable := in.Secret != nil && in.Head <= f.common && in.Expires > c.Core.NowMS()
	if joined <= f.common || !usable || g.View.Status != membership.Returning { // an admin's new invitation may have arrived
		return tx.Err()
	}
	if _, err := c.Begin(tx, g, in); err != nil {
		return err
	}
	return c.Settle(tx, fx, g)
}
