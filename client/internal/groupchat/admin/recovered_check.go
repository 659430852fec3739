package admin

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A request to rejoin may never arrive, so an admin also acts on the certificates of a recovery. Two kinds of recovery
// leave a member's keys in use: the removal of a lost device by a sibling, and that of a group's only admin
// with its spare keys. Telling them apart takes the account's certificate log and the group's log.

// CheckRecovered checks a recovered account in the groups that this device administers.
func (c *Admin) CheckRecovered(tx *store.Tx, _ *core.Effects, id ident.AccountID, e account.Event) {
	if e.Kind != account.EventRecovered {
		return
	}
	for g := range c.Stored(tx) {
		if g.Admin() && (g.State.Member(id) != nil || c.StandingInvite(g, id) != nil) {
			c.CheckRecoveriesSoon(tx, g)
		}
	}
}

// checkRecoveries runs member.TaskRecoveries, which stays due until no member has an unchecked recovery.
func (c *Admin) checkRecoveries(ctx context.Context, e store.GroupTask) error {
	unchecked := map[ident.AccountID]*account.Cert{}
	err := c.Core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		g, err := c.Get(tx, e.Group)
		if err == nil && g.Admin() {
			for _, m := range g.State.Members() {
				if recovery := c.UncheckedRecovery(tx, g, m); recovery != nil {
					unchecked[m.Account] = recovery
				}
			}
		}
		if len(unchecked) == 0 {
			member.TaskRecoveries.Drop(tx, e.Group)
			fx.Then(c.Moved.Fire)
		}
		return member.OrNoGroup(err)
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	for id, recovery := range unchecked {
		err = errors.Join(err, c.checkRecovery(ctx, e, id, recovery))
	}
	return err
}

// checkRecovery shuts out a member's keys if only excluded devices have them. known is its last known recovery.
func (c *Admin) checkRecovery(ctx context.Context, e store.GroupTask, id ident.AccountID, known *account.Cert) error {
	ctx, stop := stall.WithTimeout(ctx, member.RequestTimeout)
	defer stop()
	replacement, at, err := c.lastReplacement(ctx, id, known)
	if err != nil {
		return err
	}
	returned := false
	if replacement != nil {
		log, err := c.AppliedLog(ctx, e.Group, (*member.Group).Admin)
		if err != nil {
			return err
		}
		if returned, err = c.CommittedAloneSince(e.Group, log, id, at); err != nil {
			return err
		}
	}
	return c.UpdateForTask(e, func(tx *store.Tx, g *member.Group) error {
		if !g.Admin() {
			return tx.Err()
		}
		member.MarkerChecked.For(id).SetNote(tx, g.ID, store.Held, known.G)
		m := g.State.Member(id)
		if m == nil || replacement == nil || returned || !member.CertifiedBefore(m, replacement) {
			return tx.Err()
		}
		return c.shutOutLostDevices(tx, g, []ident.AccountID{id})
	})
}

// lastReplacement returns the last recovery that excluded all of an account's devices, or nil, and its time.
func (c *Admin) lastReplacement(ctx context.Context, id ident.AccountID,
	known *account.Cert) (*account.Cert, unixms.Time, error) {
	certs, err := c.ReadCerts(ctx, id)
	if err != nil && !core.IsGone(err) {
		return nil, 0, err
	}
	// A restored cluster may lack the known recovery.
	last, ok := account.LastReplacement(id, append(account.OpenCerts(id, certs), account.LoggedCert{Cert: known}))
	if !ok {
		return nil, 0, nil
	}
	at := last.Cert.Created
	for _, e := range certs {
		if e.Seq == last.Seq { // the device's clock may have been ahead
			at = min(at, e.StoredAt)
		}
	}
	return last.Cert, at, nil
}

// CommittedAloneSince reports whether a member has committed as a group's only admin after a time. log is from AppliedLog.
// Errors: Stale (a commit has followed log), and those of groups.State.LastSoleCommit.
func (c *Admin) CommittedAloneSince(group ident.GroupID, log []envelope.Envelope, id ident.AccountID,
	since unixms.Time) (bool, error) {
	if len(log) == 0 || log[len(log)-1].StoredAt <= since {
		return false, nil
	}
	var state *groups.State
	err := c.Core.View(func(tx *store.Tx) error {
		g, err := c.Get(tx, group)
		if err == nil && g.Opens() && g.State.Member(id) != nil {
			state = g.State.Clone() // replaying a long log must not block other transactions
		}
		return member.OrNoGroup(err)
	})
	if err != nil {
		return false, core.WrapStoreError(err)
	}
	if state == nil {
		return false, nil
	}
	index, err := state.LastSoleCommit(member.Bodies(log), id)
	return index > 0 && log[index-1].StoredAt > since, err
}

// AppliedLog returns a group's whole log once this device has applied it, or nil unless wanted holds for the group.
func (c *Admin) AppliedLog(ctx context.Context, id ident.GroupID, wanted func(*member.Group) bool) ([]envelope.Envelope, error) {
	var key *member.SeedKey
	var head envelope.Seq
	err := c.Core.View(func(tx *store.Tx) error {
		g, err := c.Get(tx, id)
		if err == nil && wanted(g) {
			key, head = &member.SeedKey{Seed: g.State.ReadKey()}, g.HeadSeq
		}
		return member.OrNoGroup(err)
	})
	if err != nil {
		return nil, core.WrapStoreError(err)
	}
	w, err := c.Mailbox(id)
	if err != nil || key == nil {
		return nil, err
	}
	log, err := w.FetchLog(ctx, *key, 0, head)
	if err != nil {
		return nil, err
	}
	c.Hurry(id)
	return log, w.WaitIndex(ctx, uint64(len(log)))
}
