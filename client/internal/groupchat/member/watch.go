package member

import (
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/client/internal/succession"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// watchNote is the JSON of markerWatch.
type watchNote struct {
	succession.Watch
	Told unixms.Time `json:",omitempty"` // the value of Active for which the user was told that the admins are gone
}

// WatchOf returns the note of markerWatch, which is zero until an admin's commit is known.
func WatchOf(tx *store.Tx, id ident.GroupID) watchNote {
	w, _ := markerWatch.Note(tx, id)
	return w
}

// AdminCommits returns the times at which the commits that admins have signed were stored.
func AdminCommits(log ...envelope.Envelope) (times []unixms.Time) {
	for _, e := range log {
		if c, err := envelope.DecodeCommit(e.Body); err == nil && c.Kind != envelope.CommitJoin {
			times = append(times, e.StoredAt)
		}
	}
	return times
}

// LastActive returns the time of the newest commit of an admin, or 0.
func LastActive(log ...envelope.Envelope) unixms.Time {
	return slices.Max(append(AdminCommits(log...), 0))
}

// NoteActive records that an admin was active at a time, which ends a pending claim.
func (c *Engine) NoteActive(tx *store.Tx, fx *core.Effects, g *Group, at unixms.Time) {
	w := WatchOf(tx, g.ID)
	if at == 0 || g.State.Form() == groups.FormPublic {
		return
	}
	claim, was := w.Pending(at)
	w.Active = at
	markerWatch.SetNote(tx, g.ID, store.Held, w)
	c.moveLookout(tx, g, at)
	if _, is := w.Pending(at); was && !is && at <= claim.Due() {
		c.EmitNotice(tx, fx, g, "an admin has returned, so "+c.NameOf(tx, g.ID, claim.By)+" does not take over",
			reason.Of(reason.TakeOverEnded))
	}
}

// NoteClaim applies a member's announcement that it takes over. keep is as for succession.Absence.
func (c *Engine) NoteClaim(tx *store.Tx, fx *core.Effects, g *Group, claim succession.Claim, keep time.Duration) {
	w := WatchOf(tx, g.ID)
	if g.State.Form() != groups.FormPublic && w.Add(claim, keep) {
		markerWatch.SetNote(tx, g.ID, store.Held, w)
		c.Changed(tx, fx, g.ID)
	}
}

// Abandoned reports whether no admin had been active for long when this device last had all of g's messages.
func (c *Engine) Abandoned(tx *store.Tx, g *Group) bool {
	return g.Opens() && !g.Admin() && !c.Stranded(tx, g.ID) && WatchOf(tx, g.ID).Abandoned(LastCurrent(tx, g.ID), c.Core.Keep())
}

// TellAbandoned notifies the user once that a group's admins are gone.
func (c *Engine) TellAbandoned(tx *store.Tx, fx *core.Effects, g *Group) {
	w := WatchOf(tx, g.ID)
	if w.Told == w.Active || !c.Abandoned(tx, g) || c.Replaced(tx, g.ID) {
		return
	}
	w.Told = w.Active
	markerWatch.SetNote(tx, g.ID, store.Held, w)
	c.EmitNotice(tx, fx, g, fmt.Sprintf("no admin has been active for %d days: a member can take over",
		c.Core.NowMS().Sub(w.Active)/Day), reason.Of(reason.GroupAbandoned))
}
