package member

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// CompareAfter lets this device finish the replays that follow its discovery of a restore.
const CompareAfter = 5 * time.Second

// CompareSoon schedules a comparison if a restore can explain why the nodes' log differs. An admin can also repair a loss
// that nobody has stated.
func (c *Engine) CompareSoon(tx *store.Tx, g *Group) {
	if g.State == nil || !g.Admin() && !c.Core.SuspectsRestore(tx) {
		return
	}
	due, ok := TaskCompare.Due(tx, g.ID)
	if !ok || due.Sub(c.Core.NowMS()) > CompareAfter {
		TaskCompare.reschedule(tx, g.ID, c.After(CompareAfter))
	}
}

// AwaitsReplay reports whether the cluster was restored so recently that lost commits may still come. last is
// when the log's newest commit was stored, or 0 if that is unknown; a commit after the restore ends the wait.
func (c *Engine) AwaitsReplay(tx *store.Tx, last unixms.Time) bool {
	restored := c.Core.RestoreTime(tx)
	return last < restored && c.Core.NowMS().Sub(restored) < core.RestoreWindow
}

// MayBeLost reports whether a restore explains why the nodes know neither a group nor one of its keys.
func (c *Engine) MayBeLost(ctx context.Context) (lost bool) {
	if c.Core.CheckRestore(ctx) != nil {
		return true
	}
	c.Core.View(func(tx *store.Tx) error {
		lost = c.Core.NowMS().Sub(c.Core.SuspectedAt(tx)) < core.RestoreWindow
		return nil
	})
	return lost
}

// CauseUnknownInvitation is why a join waits while AwaitsInvitation holds.
const CauseUnknownInvitation = "the cluster was restored and does not know this invitation: wait for its maker to come online, " +
	"or ask for a new one"

// NoteUnknownInvitation records that an attempt to join waits for lost commits. Each try renews the note.
func (c *Engine) NoteUnknownInvitation(tx *store.Tx, id ident.GroupID, attempt membership.ID) {
	markerUnknown.SetNote(tx, id, c.After(time.Hour), attempt)
}

// AwaitsInvitation reports whether the account cannot join g until an admin's device has stored the invitation again. That may
// never happen, so nothing waits for it.
func AwaitsInvitation(tx *store.Tx, g *Group) bool {
	if g.View.Attempt == nil {
		return false
	}
	attempt, ok := markerUnknown.Note(tx, g.ID)
	return ok && attempt == g.View.Attempt.ID
}

// A Lag is the note of TaskCompare: since when the nodes' log has ended at Head.
type Lag struct {
	Since unixms.Time
	Head  envelope.Seq
}

var errLagging = fault.New(fault.Unavailable, "change group", "a restore of the cluster has undone recent changes "+
	"of the group: this one stays queued until they are back, which takes a few minutes")

// Lagging reports whether the nodes' log is known to lack this device's newest commit.
func Lagging(tx *store.Tx, id ident.GroupID) bool {
	l, _ := TaskCompare.Note(tx, id)
	return l.Head != 0
}
