package groupchat

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A request to rejoin may never arrive, so an admin also acts on the certificates of a recovery. Two kinds of recovery
// leave a member's keys in use: the removal of a lost device by a sibling (urgent.go), and that of a group's only admin
// (spare.go). Telling them apart takes the account's certificate log and the group's log.

// onRecovered checks a recovered account in the groups that this device administers.
func (c *Groups) onRecovered(tx *store.Tx, _ *core.Effects, id ident.AccountID, e account.Event) {
	if e.Kind != account.EventRecovered {
		return
	}
	for g := range c.stored(tx) {
		if g.admin() && g.state.Member(id) != nil {
			c.checkRecoveriesSoon(tx, g)
		}
	}
}

// checkRecoveriesSoon schedules checkRecoveries if the account is an admin.
func (c *Groups) checkRecoveriesSoon(tx *store.Tx, g *group) {
	if g.admin() {
		taskRecoveries.add(tx, g.ID, c.core.NowMS())
		c.WakeScheduler()
	}
}

// uncheckedRecovery returns a member's last known recovery if that follows its credential and has not been checked.
func (c *Groups) uncheckedRecovery(tx *store.Tx, g *group, m *groups.Member) *account.Cert {
	chain, _, _ := c.groupChain(tx, m.Account) // without a chain nothing is known
	if m.Account == c.core.Me || chain == nil || chain.Deleted() {
		return nil
	}
	first := chain.Certs()[0]
	if !certifiedBefore(m, first) || isShutOut(tx, g, m) {
		return nil
	}
	if checked, _ := markerChecked.For(m.Account).Note(tx, g.ID); checked == first.G {
		return nil
	}
	return first
}

func certifiedBefore(m *groups.Member, cert *account.Cert) bool {
	generation, err := account.VouchGeneration(m.Credential)
	return err == nil && generation < cert.G
}

// checkRecoveries runs taskRecoveries, which stays due until no member has an unchecked recovery.
func (c *Groups) checkRecoveries(ctx context.Context, e store.GroupTask) error {
	unchecked := map[ident.AccountID]*account.Cert{}
	err := c.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		g, err := c.get(tx, e.Group)
		if err == nil && g.admin() {
			for _, m := range g.state.Members() {
				if recovery := c.uncheckedRecovery(tx, g, m); recovery != nil {
					unchecked[m.Account] = recovery
				}
			}
		}
		if len(unchecked) == 0 {
			taskRecoveries.Drop(tx, e.Group)
			fx.Then(c.Moved.Fire)
		}
		return orNoGroup(err)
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
func (c *Groups) checkRecovery(ctx context.Context, e store.GroupTask, id ident.AccountID, known *account.Cert) error {
	ctx, stop := stall.WithTimeout(ctx, requestTimeout)
	defer stop()
	replacement, at, err := c.lastReplacement(ctx, id, known)
	if err != nil {
		return err
	}
	returned := false
	if replacement != nil {
		if returned, err = c.committedAloneSince(ctx, e.Group, id, at); err != nil {
			return err
		}
	}
	return c.task(e, func(tx *store.Tx, g *group) error {
		if !g.admin() {
			return tx.Err()
		}
		markerChecked.For(id).SetNote(tx, g.ID, store.Held, known.G)
		m := g.state.Member(id)
		if m == nil || replacement == nil || returned || !certifiedBefore(m, replacement) {
			return tx.Err()
		}
		return c.shutOutLostDevices(tx, g, []ident.AccountID{id})
	})
}

// lastReplacement returns the last recovery that excluded all of an account's devices, or nil, and its time.
func (c *Groups) lastReplacement(ctx context.Context, id ident.AccountID,
	known *account.Cert) (*account.Cert, unixms.Time, error) {
	certs, err := c.readCerts(ctx, id)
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

// committedAloneSince reports whether an account has committed as a group's only admin after a time.
func (c *Groups) committedAloneSince(ctx context.Context, group ident.GroupID, id ident.AccountID,
	since unixms.Time) (bool, error) {
	log, err := c.appliedLog(ctx, group)
	if err != nil || len(log) == 0 || log[len(log)-1].StoredAt <= since {
		return false, err
	}
	var state *groups.State
	err = c.core.View(func(tx *store.Tx) error {
		g, err := c.get(tx, group)
		if err == nil && g.admin() {
			state = g.state.Clone() // replaying a long log must not block other transactions
		}
		return orNoGroup(err)
	})
	if err != nil {
		return false, core.WrapStoreError(err)
	}
	if state == nil {
		return false, nil
	}
	index, err := state.LastSoleCommit(bodies(log), id)
	return index > 0 && log[index-1].StoredAt > since, err
}

// appliedLog returns a group's whole log once this device has applied it, or nil if the account is not an admin.
func (c *Groups) appliedLog(ctx context.Context, id ident.GroupID) ([]envelope.Envelope, error) {
	var key *seedKey
	var head envelope.Seq
	err := c.core.View(func(tx *store.Tx) error {
		g, err := c.get(tx, id)
		if err == nil && g.admin() {
			key, head = &seedKey{g.state.ReadKey()}, g.HeadSeq
		}
		return orNoGroup(err)
	})
	if err != nil {
		return nil, core.WrapStoreError(err)
	}
	w, err := c.passingWorker(id)
	if err != nil || key == nil {
		return nil, err
	}
	log, err := w.fetchLog(ctx, *key, 0, head)
	if err != nil {
		return nil, err
	}
	c.hurry(id)
	return log, w.waitIndex(ctx, uint64(len(log)))
}
