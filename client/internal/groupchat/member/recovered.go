package member

import (
	"context"
	"encoding/binary"
	"slices"
	"time"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// CheckRecoveriesSoon schedules TaskRecoveries and TaskRemind if the account is an admin.
func (c *Engine) CheckRecoveriesSoon(tx *store.Tx, g *Group) {
	if g.Admin() {
		TaskRecoveries.add(tx, g.ID, c.Core.NowMS())
		TaskRemind.add(tx, g.ID, c.Core.NowMS())
	}
}

// UncheckedRecovery returns a member's last known recovery if that follows its credential and has not been checked.
func (c *Engine) UncheckedRecovery(tx *store.Tx, g *Group, m *groups.Member) *account.Cert {
	chain, _, _ := c.Chain(tx, m.Account) // without a chain nothing is known
	if m.Account == c.Core.Me || chain == nil || chain.Deleted() {
		return nil
	}
	first := chain.Certs()[0]
	if !CertifiedBefore(m, first) || IsShutOut(tx, g, m) {
		return nil
	}
	if checked, _ := MarkerChecked.For(m.Account).Note(tx, g.ID); checked == first.G {
		return nil
	}
	return first
}

// CertifiedBefore reports whether a member's credential is of an earlier generation than cert.
func CertifiedBefore(m *groups.Member, cert *account.Cert) bool {
	generation, err := account.VouchGeneration(m.Credential)
	return err == nil && generation < cert.G
}

// IsShutOut reports whether this device's commits give no keys to a membership.
func IsShutOut(tx *store.Tx, g *Group, m *groups.Member) bool {
	joined, ok := MarkerShut.For(m.Account).Note(tx, g.ID)
	return ok && joined == m.Joined
}

// JudgeReturns schedules approveRejoins if there are rejoin requests, and notes that their senders await a
// welcome.
func (c *Engine) JudgeReturns(tx *store.Tx, id ident.GroupID) {
	for _, ask := range tx.GroupAsks(id) {
		if ask.Kind == AskReturn {
			MarkerBack.For(ask.Account).Set(tx, id, store.Held)
			TaskJudge.Set(tx, id, c.Core.NowMS())
		}
	}
}

// ReadCerts returns an account's whole certificate log.
func (c *Engine) ReadCerts(ctx context.Context, id ident.AccountID) ([]envelope.Envelope, error) {
	p, err := c.People.Lookup(id)
	if err != nil {
		return nil, err
	}
	certs, _, err := c.Core.ReadAll(ctx, core.Range{Purpose: core.PurposeFetch, Mailbox: p.Mailbox(),
		Namespaces: []envelope.Namespace{envelope.Certs}, MinSeq: p.CertsHead, Current: true})
	return certs, err
}

// RecoveryDoubt is the period after a recovery in which a rejoin needs an admin's approval. The phrase may have been
// stolen, and the excluded devices have that long to contest the recovery.
const RecoveryDoubt = 72 * time.Hour

// ReinviteAfter is the time from the loss of a device until its invitations are renewed. Until then, joins and
// receipts can show that they were sent.
const ReinviteAfter = 2 * time.Minute

// shareReturns queues the stored rejoin requests for the account's other devices. They came as direct messages,
// which a device that is linked later cannot read.
func (c *Engine) shareReturns(tx *store.Tx, id ident.GroupID) {
	for _, ask := range tx.GroupAsks(id) {
		if ask.Kind == AskReturn {
			at := binary.BigEndian.AppendUint64(nil, uint64(ask.At))
			c.AddGroupCopy(tx, account.GroupCopy{Kind: account.GroupRejoin, Group: id,
				Body: slices.Concat(ask.Account[:], at, ask.Body)})
		}
	}
}

// takeSharedReturn stores a request from shareReturns. The device may not have entered the group yet.
func (c *Engine) takeSharedReturn(tx *store.Tx, cp *account.GroupCopy) {
	ask := store.GroupAsk{Group: cp.Group, Kind: AskReturn, Held: true}
	s := cryptobyte.String(cp.Body)
	var at uint64
	if s.CopyBytes(ask.Account[:]) && s.ReadUint64(&at) && !s.Empty() {
		ask.At, ask.Body = unixms.Time(at), s
		tx.AddGroupAsk(&ask)
	}
}
