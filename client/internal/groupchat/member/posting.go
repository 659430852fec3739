package member

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/client/internal/succession"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A message is folded if its author could not post at its position in the mailbox. That follows from the log, so devices
// agree unless a restore of the cluster has moved the message. A device that enters a group reads messages that precede its
// state, and judges them by markerPosting.

// A period is a part of the mailbox, from a commit to the next period, in which the same members could post.
type period struct {
	After   envelope.Seq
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
		p := period{After: log[i].Seq, Posters: posters[i]}
		if next == len(posters) || log[next].StoredAt.Sub(log[i].StoredAt) >= succession.LeastAbsence {
			p.Active = log[i].StoredAt
		}
		all = withPeriod(all, p)
		i = next
	}
	return all
}

// NotePosters records who can post after the head of g.
func NotePosters(tx *store.Tx, g *Group) {
	all, _ := markerPosting.Note(tx, g.ID)
	setPeriods(tx, g.ID, withPeriod(all, period{After: g.HeadSeq, Posters: g.State.Posters()}))
}

func setPeriods(tx *store.Tx, id ident.GroupID, all []period) {
	if len(all) == 0 {
		markerPosting.Drop(tx, id)
		return
	}
	markerPosting.SetNote(tx, id, store.Held, all)
}

// Folds reports whether a message of sender in the envelope e is folded. One about a take-over is not, if the admins are gone.
func Folds(tx *store.Tx, g *Group, sender ident.AccountID, e envelope.Envelope, takeOver bool) bool {
	p := periodAt(tx, g, e.Seq)
	if p.Posters.Include(sender) {
		return false
	}
	abandoned := g.State.Form() != groups.FormPublic && p.Active != 0 && e.StoredAt.Sub(p.Active) >= succession.LeastAbsence
	return !takeOver || !abandoned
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
