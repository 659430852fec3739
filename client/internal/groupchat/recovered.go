package groupchat

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// After a recovery, either the old devices or the new one may be a thief's. Until the account is readmitted, admins
// therefore give new keys to neither. It stays a member meanwhile, so that whoever owns it in the end can rejoin, and
// because admins of earlier releases answer a removal for a rejoin by readmitting the account at once.

// recoveryDoubt is how long after a recovery a rejoin needs an admin's approval. The phrase may have been
// stolen, and the excluded devices have that long to contest the recovery.
const recoveryDoubt = 72 * time.Hour

// shutOutLostDevices queues a generation without the keys that recovered accounts had before their recovery, once for
// each membership. Every device of an admin does so, because it cannot tell whom another's generation has left out.
func (c *Groups) shutOutLostDevices(tx *store.Tx, g *group, recovered []ident.AccountID) error {
	if !g.admin() {
		return tx.Err()
	}
	found := false
	for _, id := range recovered {
		m := g.state.Member(id)
		if m == nil || id == c.core.Me || isShutOut(tx, g, m) || !c.predatesRecovery(tx, g, m) {
			continue
		}
		tx.SetGroupTask(store.GroupTask{Group: g.ID, Kind: taskShut + id.String(), Due: store.Held,
			Note: devicesync.Uint(m.Joined)})
		found = true
	}
	if !found {
		return tx.Err()
	}
	_, err := c.queuePending(tx, g.ID, wantChange(groups.Change{Kind: groups.KindRekey}))
	return err
}

// predatesRecovery reports whether a member's keys were certified before its account's last recovery.
func (c *Groups) predatesRecovery(tx *store.Tx, g *group, m *groups.Member) bool {
	chain, _, err := c.groupChain(tx, m.Account)
	if err != nil || chain == nil {
		return false
	}
	return errors.Is(chain.CheckVouch(groups.CredentialBytes(g.ID, m.Account, m.Sign), m.Credential), fault.Stale)
}

func isShutOut(tx *store.Tx, g *group, m *groups.Member) bool {
	e, ok := tx.GroupTask(g.ID, taskShut+m.Account.String())
	return ok && devicesync.AsUint(e.Note) == m.Joined
}

// shutOut returns the memberships that get no keys in this device's commits.
func shutOut(tx *store.Tx, g *group) (all []groups.Target) {
	for _, m := range g.state.Members() {
		if isShutOut(tx, g, m) {
			all = append(all, groups.Target{Account: m.Account, Joined: m.Joined})
		}
	}
	return all
}

// recoveredAt returns when an account was last recovered, or the zero time. It uses the nodes' timestamps,
// because anyone with the phrase controls the time in the certificate.
func (c *Groups) recoveredAt(ctx context.Context, id ident.AccountID) (at time.Time, err error) {
	p, err := c.people.Lookup(id)
	if err != nil {
		return at, err
	}
	certs, _, err := c.core.ReadAll(ctx, core.Range{Purpose: core.PurposeFetch, Mailbox: p.Mailbox(),
		Namespaces: []envelope.Namespace{envelope.Certs}, MinSeq: p.CertsHead, Current: true})
	for _, e := range certs {
		for _, l := range account.OpenCerts(id, []envelope.Envelope{e}) {
			if l.Cert.Kind == account.CertRecover {
				at = e.StoredAt.Time()
			}
		}
	}
	return at, err
}
