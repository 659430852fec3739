package member

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/client/internal/succession"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A message is folded if its author could not post at its position in the mailbox. That follows from the log, so devices
// agree. A device that enters a group reads messages that precede its state, and judges them by markerPosting.
//
// After a restore of the cluster or a damaged disk, messages and commits are stored again in any order. A message from before the
// loss is therefore judged by its date. Its author chooses that, so the rule applies only within core.JournalLife of a loss.

// A period is a part of the mailbox, from a commit to the next period, in which the same members could post.
type period struct {
	After   envelope.Seq
	At      unixms.Time    `json:",omitempty"` // the date of that commit, which a restore does not change; 0: unknown
	Posters groups.Posters `json:",omitempty"`
	// Active is the time of the last commit of an admin. It may be 0 unless none followed for succession.LeastAbsence.
	Active unixms.Time `json:",omitempty"`
}

// maxPeriods bounds markerPosting. Messages before its first period are not folded.
const maxPeriods = 256

// withPeriod returns all continued by p. A restore of the cluster may have undone the last ones.
func withPeriod(all []period, p period) []period {
	all = slices.DeleteFunc(all, func(q period) bool { return q.After >= p.After })
	var last period
	if len(all) > 0 {
		last = all[len(all)-1]
	}
	if slices.Equal(last.Posters, p.Posters) && last.Active == p.Active {
		return all
	}
	return append(all[max(0, len(all)+1-maxPeriods):], p)
}

// periodsOf returns the periods up to the head of s, which was entered with log.
func periodsOf(log []envelope.Envelope, s *groups.State) (all []period) {
	posters, _ := s.PastPosters(Bodies(log)) // entering has replayed the same commits
	for i := 0; i < len(posters); {
		next := i + 1
		for next < len(posters) && LastActive(log[next]) == 0 { // a join changes neither
			next++
		}
		p := period{After: log[i].Seq, At: posters[i].At, Posters: posters[i].Posters}
		if next == len(posters) || log[next].StoredAt.Sub(log[i].StoredAt) >= succession.LeastAbsence {
			p.Active = log[i].StoredAt
		}
		all = withPeriod(all, p)
		i = next
	}
	return all
}

// NotePosters records who can post after commit, the head of g.
func NotePosters(tx *store.Tx, g *Group, commit []byte) {
	all, _ := markerPosting.Note(tx, g.ID)
	p := period{After: g.HeadSeq, Posters: g.State.Posters()}
	if len(all) > 0 || len(p.Posters) > 0 {
		if d, err := g.State.Describe(commit); err == nil {
			p.At = d.At
		}
	}
	setPeriods(tx, g.ID, withPeriod(all, p))
}

func setPeriods(tx *store.Tx, id ident.GroupID, all []period) {
	if len(all) == 0 {
		markerPosting.Drop(tx, id)
		return
	}
	markerPosting.SetNote(tx, id, store.Held, all)
}

// Folds reports whether the message m in the envelope e is folded. One about a take-over is not, if the admins are gone.
// repeated is set if its sender has stored it again.
func (c *Engine) Folds(tx *store.Tx, g *Group, m *groups.Message, e envelope.Envelope, takeOver, repeated bool) bool {
	if next := c.Newest(tx, g.ID); next != g.ID { // its messages are still read, and must not get around the successor's setting
		all, _ := markerPosting.Note(tx, next)
		if !postersOn(all, e.StoredAt).Include(m.Sender) {
			return true
		}
	}
	p := periodAt(tx, g, e.Seq)
	if repeated || spansRestore(m.SentAt, e.StoredAt, c.Core.RestoreTime(tx)) {
		all, _ := markerPosting.Note(tx, g.ID)
		earlier := slices.DeleteFunc(all, func(q period) bool { return q.After >= e.Seq })
		// A device may notice damage, or a restore that the directory does not state, only after the repetition or never.
		noticed := min(max(c.Core.DamageTime(tx), c.Core.SuspectedAt(tx)), e.StoredAt)
		losses := []unixms.Time{c.Core.RestoreTime(tx), noticed, restoreInLog(earlier, m)}
		if slices.ContainsFunc(losses, func(at unixms.Time) bool { return spansRestore(m.SentAt, e.StoredAt, at) }) {
			p.Posters = postersOn(earlier, m.SentAt)
		}
	}
	if p.Posters.Include(m.Sender) {
		return false
	}
	abandoned := g.State.Form() != groups.FormPublic && p.Active != 0 && e.StoredAt.Sub(p.Active) >= succession.LeastAbsence
	return !takeOver || !abandoned
}

// restoreInLog returns the time of a restore after which the commit was stored again that next changed whether the sender of m
// could post, or 0. Sequence numbers begin again at the time of a restore, and otherwise stay below the dates of commits. Other
// commits prove nothing, because a member dates its own join.
func restoreInLog(all []period, m *groups.Message) unixms.Time {
	could := postersOn(all, m.SentAt).Include(m.Sender)
	i := slices.IndexFunc(all, func(p period) bool { return p.At > m.SentAt && p.Posters.Include(m.Sender) != could })
	if i < 0 || unixms.Time(all[i].After) <= all[i].At {
		return 0
	}
	return unixms.Time(all[i].After)
}

// MayFold reports whether posting in a group is restricted, or has been.
func MayFold(tx *store.Tx, id ident.GroupID) bool { return markerPosting.Has(tx, id) }

// spansRestore reports whether a message may be one that a restore of the cluster has moved.
func spansRestore(sentAt, storedAt, restoredAt unixms.Time) bool {
	if sentAt >= restoredAt || restoredAt > storedAt {
		return false
	}
	return restoredAt.Sub(sentAt) < core.JournalLife && storedAt.Sub(restoredAt) < core.JournalLife
}

// postersOn returns who could post on a date.
func postersOn(all []period, date unixms.Time) groups.Posters {
	for _, p := range slices.Backward(all) {
		if p.At <= date {
			return p.Posters
		}
	}
	return nil
}

// DateOf returns the date with which to encrypt a delivery. A message or an edit may have been stored under another setting than
// that of its date. It is then repeated with the date of that setting, so that the message is folded for all members or for none.
func (c *Engine) DateOf(tx *store.Tx, g *Group, delivery store.Delivery) unixms.Time {
	all, _ := markerPosting.Note(tx, g.ID)
	if len(all) == 0 {
		return delivery.SentAt
	}
	row, ok := c.judgedMessage(tx, delivery)
	agrees := func(p groups.Posters) bool { return p.Include(c.Core.Me) != row.Folded }
	if !ok || agrees(postersOn(all, delivery.SentAt)) {
		return delivery.SentAt
	}
	i := slices.IndexFunc(all, func(p period) bool { return p.At > delivery.SentAt && agrees(p.Posters) })
	if i < 0 {
		return delivery.SentAt
	}
	if last, edited := tx.LastEdit(row.ID, c.Core.Me); edited && last.Change == delivery.Message {
		return all[i].At + 1 // it must still win over earlier edits that get the same date
	}
	return all[i].At
}

// judgedMessage returns the own message that a delivery contains or edits. It returns false until this device has read the delivery
// back, and so knows whether members fold the message.
func (c *Engine) judgedMessage(tx *store.Tx, delivery store.Delivery) (store.Message, bool) {
	if body, _ := content.DecodeBody(delivery.Body); body.GetEdit() != nil {
		row, ok := tx.MessageOf(c.Core.Me, ident.MessageID(body.GetEdit().GetMessageId()))
		return row, ok && tx.WasSeen(c.Core.Me, delivery.Message)
	}
	row, ok := tx.MessageOf(c.Core.Me, delivery.Message)
	return row, ok && row.MailboxSeq != 0
}

func periodAt(tx *store.Tx, g *Group, seq envelope.Seq) period {
	if seq > g.HeadSeq {
		p := period{After: g.HeadSeq, Posters: g.State.Posters()}
		if len(p.Posters) > 0 {
			p.Active = WatchOf(tx, g.ID).Active
		}
		return p
	}
	all, _ := markerPosting.Note(tx, g.ID)
	for _, p := range slices.Backward(all) {
		if p.After < seq {
			return p
		}
	}
	return period{}
}

// CanPost reports whether the group's setting lets this account post, as far as this device knows it.
func (g *Group) CanPost() bool { return g.State == nil || g.State.Posters().Include(g.State.Self()) }

// roleWait is how long a message waits for its author's role in a successor, which an admin gives only after the join.
const roleWait = 10 * time.Minute

// CheckRole returns Unavailable while this account could post in the stranded group that g continues, and may soon be able to again.
func (c *Engine) CheckRole(tx *store.Tx, g *Group) error {
	if g.CanPost() || c.Core.NowMS().Sub(g.Since).Abs() > roleWait {
		return nil
	}
	id, ok := c.StrandedPredecessor(tx, g.ID)
	if !ok {
		return nil
	}
	if old, err := c.Get(tx, id); err != nil || old.State == nil || !old.State.Info().AdminsOnly() || !old.CanPost() {
		return OrNoGroup(err)
	}
	return fault.New(fault.Unavailable, "send to group", "this account has yet to get its role back; the message stays queued")
}
