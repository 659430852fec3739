package view

import (
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/client/internal/succession"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/unixms"
)

// An AdminWait describes a group that seems to have no working admin, before a member can take over.
type AdminWait struct {
	KeysLost     bool      // every admin has deleted the account or lost the group's keys; otherwise they are only away
	TakeOverFrom time.Time // unless an admin returns
}

// silentFor is the time without an admin's commit from which members are told. Admins commit weekly, but not in the two weeks
// after a restore.
const silentFor = 22 * member.Day

// adminWait returns the AdminWait of g, or nil.
func (c *Viewer) adminWait(tx *store.Tx, g *member.Group) *AdminWait {
	now, absence := c.Core.NowMS(), succession.Absence(c.Core.Keep())
	if g.View.Status == membership.Returning {
		l, ok := c.LookoutOf(tx, g)
		if at := readmissionAt(tx); !ok || at.IsZero() || at.After(now.Time()) { // an admin who is there has had the time
			return nil
		}
		active := l.Clear.Add(-succession.ClearAfter(0).Sub(0))
		return waitUntil(active.Add(absence), now, false)
	}
	active := member.WatchOf(tx, g.ID).Active
	if !g.Opens() || g.Admin() || active == 0 || c.Stranded(tx, g.ID) {
		return nil
	}
	lost := c.adminsLostKeys(tx, g, active)
	if !lost && member.LastCurrent(tx, g.ID).Sub(max(active, c.Core.RestoreTime(tx))) < silentFor {
		return nil
	}
	return waitUntil(active.Add(absence), now, lost)
}

func waitUntil(from, now unixms.Time, lost bool) *AdminWait {
	if from <= now {
		return nil
	}
	return &AdminWait{KeysLost: lost, TakeOverFrom: from.Time()}
}

// adminsLostKeys reports whether this device knows that each admin of g was deleted, or was recovered after the last commit.
func (c *Viewer) adminsLostKeys(tx *store.Tx, g *member.Group, active unixms.Time) bool {
	for _, m := range g.State.Members() {
		if m.Role != groups.Admin {
			continue
		}
		chain, _, _ := c.Chain(tx, m.Account) // without a chain nothing is known
		if chain == nil {
			return false
		}
		if chain.Deleted() {
			continue
		}
		vouch := chain.CheckVouch(groups.CredentialBytes(g.ID, m.Account, m.Sign), m.Credential)
		recovered := chain.First().Created
		// An only admin returns by itself, with a commit.
		if !errors.Is(vouch, fault.Stale) || recovered < active || member.LastCurrent(tx, g.ID).Sub(recovered) < time.Hour {
			return false
		}
	}
	return true
}
