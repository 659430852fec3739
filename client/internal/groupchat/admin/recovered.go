package admin

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// After a recovery, either the old devices or the new one may be a thief's. Until the account is readmitted, admins
// therefore give new keys to neither. It stays a member meanwhile, so that whoever owns it in the end can rejoin.

// shutOutLostDevices queues a generation without the keys that recovered accounts had before their recovery, once for
// each membership. Every device of an admin does so, because it cannot tell whom another's generation has left out.
func (c *Admin) shutOutLostDevices(tx *store.Tx, g *member.Group, recovered []ident.AccountID) error {
	if !g.Admin() {
		return tx.Err()
	}
	found := false
	for _, id := range recovered {
		m := g.State.Member(id)
		if m == nil || id == c.Core.Me || member.IsShutOut(tx, g, m) || !c.predatesRecovery(tx, g, m) {
			continue
		}
		member.MarkerShut.For(id).SetNote(tx, g.ID, store.Held, m.Joined)
		found = true
	}
	if !found {
		return tx.Err()
	}
	_, err := c.QueuePending(tx, g.ID, member.WantChange(groups.Change{Kind: groups.KindRekey}))
	return err
}

// predatesRecovery reports whether a member's keys were certified before its account's last recovery.
func (c *Admin) predatesRecovery(tx *store.Tx, g *member.Group, m *groups.Member) bool {
	chain, _, err := c.Chain(tx, m.Account)
	if err != nil || chain == nil {
		return false
	}
	return errors.Is(chain.CheckVouch(groups.CredentialBytes(g.ID, m.Account, m.Sign), m.Credential), fault.Stale)
}

// shutOut returns the memberships that get no keys in this device's commits.
func shutOut(tx *store.Tx, g *member.Group) (all []groups.Target) {
	for _, m := range g.State.Members() {
		if member.IsShutOut(tx, g, m) {
			all = append(all, groups.Target{Account: m.Account, Joined: m.Joined})
		}
	}
	return all
}

// A historyGrant is the note of markerSince.
type historyGrant struct {
	Joined uint64 // the membership that the rejoin replaces
	Day    uint32 // of the first messages that it can read
}

// grantSince lets the rejoin that replaces membership m read the group from the day of t on, unless it gets more.
func grantSince(tx *store.Tx, g *member.Group, m *groups.Member, t time.Time) {
	day := groups.Day(t)
	if granted, ok := grantedSince(tx, g, m.Account, m.Joined); !ok || day < granted {
		markerSince.For(m.Account).SetNote(tx, g.ID, store.Held, historyGrant{m.Joined, day})
	}
}

func grantedSince(tx *store.Tx, g *member.Group, id ident.AccountID, joined uint64) (day uint32, ok bool) {
	grant, ok := markerSince.For(id).Note(tx, g.ID)
	return grant.Day, ok && grant.Joined == joined
}

// grantSinceRecovery calls grantSince for a member whose keys a recovery at t has left behind, and for a standing guest.
// t is zero if there was none.
func (c *Admin) grantSinceRecovery(tx *store.Tx, g *member.Group, id ident.AccountID, t time.Time) {
	if c.StandingInvite(g, id) != nil {
		c.grantToGuest(tx, g, id)
	}
	if !g.Admin() || t.IsZero() {
		return
	}
	if m := g.State.Member(id); m != nil && c.predatesRecovery(tx, g, m) {
		grantSince(tx, g, m, t)
	}
}

// withMissedDays adds the granted history to a readmission. It counts days back from the commit, so it cannot be queued.
func withMissedDays(tx *store.Tx, g *member.Group, ch groups.Change, now time.Time) groups.Change {
	if ch.Kind != groups.KindAdd || len(ch.Adds) != 1 || ch.Adds[0].Serial != 0 {
		return ch
	}
	a, today := ch.Adds[0], groups.Day(now)
	if since, ok := grantedSince(tx, g, a.Member.Account, a.Replaces); ok {
		days := uint16(min(today-min(since, today), member.MaxHistory))
		a.ShareDays = days + 1
		if a.Replaces == 0 { // the days of a first admission do not include today
			a.ShareDays = max(days, 1)
		}
		ch.Adds = []groups.Addition{a}
	}
	return ch
}

// RemoveDeleted removes a deleted account from the groups that this device administers. It could not leave those whose
// keys it had lost.
func (c *Admin) RemoveDeleted(tx *store.Tx, fx *core.Effects, id ident.AccountID, e account.Event) {
	if e.Kind != account.EventDeleted {
		return
	}
	for g := range c.Stored(tx) {
		if c.StandingInvite(g, id) != nil {
			c.CheckRecoveriesSoon(tx, g)
		}
		if !g.Admin() || g.State.Member(id) == nil {
			continue
		}
		leave := groups.Change{Kind: groups.KindRemove, Left: true,
			Targets: []groups.Target{{Account: id, Joined: g.State.Member(id).Joined}}}
		tx.AddGroupAsk(&store.GroupAsk{Group: g.ID, Kind: member.AskLeave, Account: id, Body: leave.Encode(), At: e.At})
		c.Changed(tx, fx, g.ID)
	}
}

// RecoveredAt returns when an account was last recovered, or the zero time. It uses the nodes' timestamps,
// because anyone with the phrase controls the time in the certificate.
func (c *Admin) RecoveredAt(ctx context.Context, id ident.AccountID) (at time.Time, err error) {
	certs, err := c.ReadCerts(ctx, id)
	for _, e := range certs {
		for _, l := range account.OpenCerts(id, []envelope.Envelope{e}) {
			if l.Cert.Kind == account.CertRecover && !c.AdmittedAfter(l.Cert) {
				at = e.StoredAt.Time()
			}
		}
	}
	return at, err
}
