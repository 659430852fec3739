package groupchat

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
)

// A fork is a state and a log of the nodes that lacks its newest commits.
type fork struct {
	own    *groups.State
	key    seedKey // reads the log
	log    []envelope.Envelope
	common uint64 // the number of commits that both have
}

// diverges reports whether the nodes' log has continued, so that the lost commits can no longer be stored.
func (f *fork) diverges() bool { return uint64(len(f.log)) > f.common }

// rebase moves this device to the nodes' log. Unless forced, it does so only if it is an admin there and so
// can repeat the lost changes.
func (w *worker) rebase(ctx context.Context, f *fork, forced bool) error {
	if err := w.confirmEnd(ctx, f); err != nil {
		return err
	}
	if err := w.c.hearFromDevices(ctx); err != nil { // their leaf keys may be in the nodes' log
		return err
	}
	slots, err := w.fetchAll(ctx, f.key, envelope.GroupSlots, f.beforeGeneration(), f.log[len(f.log)-1].Seq)
	if err != nil {
		return err
	}
	var in *groups.Invitation
	if err := w.c.core.View(func(tx *store.Tx) error {
		g, err := w.c.get(tx, w.id)
		if err == nil && f.current(g) {
			f.own = g.state.Clone()
			in, _ = groups.DecodeInvitation(g.record.UsedInvitation(g.joined()).Secret) // nil if it is erased
		}
		return err
	}); err != nil {
		return err
	}
	s, err := f.own.Rebase(w.c.core.Net.Now(), w.c.core.Cluster.ID, bodies(f.log), slots, in)
	if err != nil && !errors.Is(err, fault.Denied) {
		return err
	}
	if !forced && (s == nil || !s.Admin()) {
		return nil
	}
	return w.c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		g, err := w.c.get(tx, w.id)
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
func (f *fork) current(g *group) bool {
	if g.state == nil {
		return false
	}
	_, was := f.own.Head()
	_, is := g.state.Head()
	return was == is
}

// beforeGeneration returns a sequence number that precedes the slots of the last common generation.
func (f *fork) beforeGeneration() (seq envelope.Seq) {
	last, _ := envelope.DecodeCommit(f.log[f.common-1].Body) // State.Common has decoded it
	start := generationStart(f.log, last.Generation)
	for _, e := range f.log {
		if e.Seq < start.Seq {
			seq = e.Seq
		}
	}
	return seq
}

// confirmEnd requires most replicas to end their logs as f.log does. One node could withhold commits to make a
// device return to the keys of a removed member.
func (w *worker) confirmEnd(ctx context.Context, f *fork) error {
	last := f.log[len(f.log)-1]
	agree := 0
	for range logWitnesses {
		w.c.core.Net.Elsewhere(w.mailbox)
		res, err := w.readLinearizable(ctx, subscription{key: f.key.seed, cursor: last.Seq - 1},
			memberNamespaces[:1], 2)
		if err != nil {
			return err
		}
		same := len(res.Envelopes) > 0 && envelope.CommitHash(res.Envelopes[0].Body) == envelope.CommitHash(last.Body)
		if same && (len(res.Envelopes) == 1 || f.diverges()) {
			agree++
		}
	}
	if 2*agree <= logWitnesses {
		return fault.New(fault.Unavailable, "compare group logs", "the replicas disagree")
	}
	return nil
}

// abandonBranch discards what depends on the commits that the nodes have lost.
func (w *worker) abandonBranch(tx *store.Tx, fx *core.Effects, g *group, f *fork) {
	w.confirmer.Abort()
	fx.Then(w.confirmer.Abort) // a subscription may have begun at the old cursor meanwhile
	w.forgetAhead()
	w.stuck.Store(false)
	tx.TruncateJournal(w.mailbox, f.common)
	tx.DropGroupVouches(g.ID, f.common)
	if f.diverges() { // members drop messages that name a commit which their log has replaced
		w.c.out.ResendSince(tx, fx, g.ID.Key(), f.log[f.common].StoredAt)
	}
	// The nodes' log may have other keys under the same generation number.
	for _, leg := range tx.DeliveriesTo(g.ID.Key(), store.DeliveryGroup) {
		tx.SealDelivery(leg.ID, nil, 0)
	}
	w.c.emitNotice(fx, g, "the cluster has lost recent changes of the group in a restore: this device continues "+
		"with the group as the cluster has it, and admins who saw those changes repeat them",
		reason.Of(reason.ClusterRestored))
	w.c.changed(fx, g.ID)
	w.c.core.Doubt(tx, fx)
}

// enterBranch installs s, the account's state on the nodes' log.
func (c *Groups) enterBranch(tx *store.Tx, fx *core.Effects, g *group, f *fork, s *groups.State) error {
	if err := c.noteLost(tx, g.ID, lostSince(s, g.state, f)); err != nil {
		return err
	}
	lost := g.joined()
	index, _ := s.Head()
	at := f.log[index-1].Seq
	g.state, g.Cursor, g.HeadSeq, g.AdminCursor, g.Tail, g.Warning = s, at, at, 0, nil, ""
	c.saveState(tx, g)
	markerQuiet.Drop(tx, g.ID)
	taskCompare.Set(tx, g.ID, c.after(compareAfter)) // to repeat the notes to the admins
	if g.Leaving {
		return tx.Err()
	}
	if g.joined() != lost {
		g.record.Undo(lost)
		g.record.Admit(g.joined())
	}
	c.announceKeys(tx, g) // a device that was linked since the backup cannot use the earlier handovers
	if err := c.writeGroup(g); err != nil {
		return err
	}
	return c.settle(tx, fx, g)
}

// strand handles a log without the account's keys. If the restore has undone a self-join, the device repeats it.
// Otherwise it asks for keys, or an admin invites the account again.
func (c *Groups) strand(tx *store.Tx, fx *core.Effects, g *group, f *fork) error {
	joined := g.joined()
	in := g.record.UsedInvitation(joined)
	if joined > f.common {
		g.record.Undo(joined)
	}
	if err := errors.Join(c.eraseKeys(tx, g), c.settle(tx, fx, g)); err != nil {
		return err
	}
	usable := in.Secret != nil && in.Head <= f.common && in.Expires > c.core.NowMS()
	if joined <= f.common || !usable || g.view.Status != Returning { // an admin's new invitation may have arrived
		return tx.Err()
	}
	if _, err := c.begin(tx, g, in); err != nil {
		return err
	}
	return c.settle(tx, fx, g)
}

// suspectUndoneTerm handles an invitation that seems older than the account's membership, but may belong to a log in
// which a restore has undone that. A device with keys compares the logs. One without has only the word of an admin.
func (c *Groups) suspectUndoneTerm(tx *store.Tx, g *group, o membership.Offer) {
	if !o.Personal || !c.core.SuspectsRestore(tx) {
		return
	}
	c.compareSoon(tx, g)
	// The margin allows for clocks: the invitation with which the account joined may be sent again too.
	later := o.Expires.Add(-c.core.Keep()).Sub(c.core.Millis(devicesync.GroupJoinedAt, string(g.ID[:]))) >= time.Minute
	if g.view.Status == Returning && o.ByAdmin && later && g.record.Outdated(o.Invitation) {
		g.record.Undo(g.record.Term.Joined)
	}
}
