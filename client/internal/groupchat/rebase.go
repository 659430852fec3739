package groupchat

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// invitationLife is the retention time of the invitation with which a member self-joined. Its key opens the slot of
// the first generation, so it is kept as long as a leaf key for that generation would be.
const invitationLife = generationLife + groupKeyDays*groupDay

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
		in, _ = keptInvitation(tx, f.own)
		g, err := w.c.get(tx, w.id)
		if err == nil && f.current(g) {
			f.own = g.state.Clone()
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
	w.mu.Lock()
	w.ahead = nil
	w.mu.Unlock()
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
		"with the group as the cluster has it, and admins who saw those changes repeat them")
	w.c.changed(fx, g.ID)
	w.c.core.Doubt(tx, fx)
}

// enterBranch installs s, the account's state on the nodes' log.
func (c *Groups) enterBranch(tx *store.Tx, fx *core.Effects, g *group, f *fork, s *groups.State) error {
	if err := c.noteLost(tx, g.ID, lostSince(s, g.state, f)); err != nil {
		return err
	}
	index, _ := s.Head()
	at := f.log[index-1].Seq
	g.state, g.Cursor, g.HeadSeq, g.AdminCursor, g.Tail, g.Warning = s, at, at, 0, nil, ""
	c.saveState(tx, g)
	tx.DropGroupTasks(g.ID, taskQuiet)
	c.setTask(tx, g.ID, taskCompare, compareAfter, nil) // to repeat the notes to the admins
	if g.Leaving {
		return tx.Err()
	}
	if c.core.Keys.ManyDevices() { // one that was linked since the backup cannot use the earlier handovers
		c.addHandover(tx, g)
	}
	if err := c.writeGroup(g); err != nil {
		return err
	}
	return c.core.SaveDocuments(tx)
}

// strand handles a log without the account's keys. If the restore has undone a self-join, the device repeats it.
// Otherwise it asks for keys, or an admin invites the account again.
func (c *Groups) strand(tx *store.Tx, fx *core.Effects, g *group, f *fork) error {
	if g.Leaving {
		c.leave(tx, g, Left)
		return c.recordDeparture(tx, fx, g)
	}
	joined := g.state.Member(c.core.Me).Joined
	in, raw := keptInvitation(tx, g.state)
	again := joined > f.common && in != nil && in.HeadIndex <= f.common && in.NotAfter > c.core.NowMS()
	// Invitations count only if they are newer than the recorded membership, whose index the log has reused.
	if s, _ := c.membership(g.ID); joined > f.common && s.Joined == joined {
		if err := c.recordMembership(tx, g, devicesync.GroupJoined, 0); err != nil {
			return err
		}
	}
	c.leave(tx, g, Returning)
	g.Past = 0
	c.save(tx, g)
	c.forgetKeys(tx, g.ID)
	tx.DropGroupTasks(g.ID, taskStay)
	c.setTask(tx, g.ID, taskStranded, core.JournalLife, nil)
	if err := c.answerLate(tx, fx, g); err != nil {
		return err
	}
	var err error
	switch {
	case Status(g.Status) != Returning: // an admin's new invitation has arrived
	case again:
		g.Invitation = raw
		err = c.askToJoin(tx, g, in)
	default:
		err = c.applyMembership(tx, fx, g.ID)
	}
	if err != nil {
		return err
	}
	return c.core.SaveDocuments(tx)
}

// strandWithoutKeys is strand for a device that cannot compare logs. If an admin has invited the account again at an
// index before its recorded membership, a restore has undone that membership.
func (c *Groups) strandWithoutKeys(tx *store.Tx, g *group, in *groups.Invitation) error {
	s, _ := c.membership(g.ID)
	if Status(g.Status) != Returning || s.Status != devicesync.GroupJoined || !in.Bound || follows(in, s) ||
		!c.core.SuspectsRestore(tx) || !slices.Contains(c.groupAdmins(g.ID), in.Inviter) {
		return nil
	}
	subject := string(g.ID[:])
	// The margin allows for clocks: the invitation with which the account joined may be sent again too.
	if in.NotAfter.Add(-c.core.Keep()).Sub(c.core.Millis(devicesync.GroupJoinedAt, subject)) < time.Minute {
		return nil
	}
	c.setTask(tx, g.ID, taskStranded, core.JournalLife, nil)
	undone := devicesync.Standing{Status: devicesync.GroupJoined}
	if err := c.core.Docs.Set(c.core.NowMS(), devicesync.GroupStanding, subject, undone.Pack()); err != nil {
		return err
	}
	return c.core.SaveDocuments(tx)
}

// keptInvitation returns the invitation with which this device joined, or nil.
func keptInvitation(tx *store.Tx, s *groups.State) (*groups.Invitation, []byte) {
	e, _ := tx.GroupTask(s.Group(), taskInvitation)
	in, err := groups.DecodeInvitation(e.Note)
	if err != nil {
		return nil, nil
	}
	return in, e.Note
}
