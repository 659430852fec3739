package member

import (
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// A member's credential is its account's vouch for its signing key in the group. An admin verifies it against
// the newest certificates before admitting the account. Other members fetch the certificates and verify it
// when the member's first message arrives.

// VerifiedAtOnce is the largest group whose members are also verified before they write. The traffic of that grows
// with the square of the group's size.
const VerifiedAtOnce = 20

// IsVerified reports whether a member's account is known to vouch for its signing key. It fetches nothing.
func (c *Engine) IsVerified(tx *store.Tx, g *Group, m *groups.Member) bool {
	good, known := tx.GroupVouched(g.ID, m.Account, m.Joined)
	if !known {
		chain, _, _ := c.Chain(tx, m.Account) // without a chain nothing is known
		good, _ = c.vouched(tx, chain, g.ID, m)
		if good { // or every view of the group would check the signature again
			c.scheduler.note(vouchKey{g.ID, m.Account, m.Joined}, true)
			c.WakeScheduler()
		}
	}
	return good
}

// Credential returns this account's credential for a signing key in a group.
func (c *Engine) Credential(id ident.GroupID, sign [32]byte) (credential []byte, err error) {
	c.Core.Keys.Read(func(s *account.State) {
		credential,
			err = s.Vouch(groups.CredentialBytes(id, c.Core.Me, sign))
	})
	return credential, err
}

// CheckCredential verifies that m's account vouches for m's signing key. For a member, the result is
// cached for the period of membership, and missing certificates are fetched in the background. For a join
// request (Joined is 0) only the newest certificate counts, since a revoked device holds the keys of older
// ones.
//
// Errors: Denied (it does not), NotFound (the certificates are missing or outdated: call People.Check).
func (c *Engine) CheckCredential(tx *store.Tx, id ident.GroupID, m *groups.Member) error {
	if m.Joined == 0 {
		return c.CheckNewcomer(tx, id, m, new(VouchCheck))
	}
	k := vouchKey{id, m.Account, m.Joined}
	good, known := tx.GroupVouched(id, m.Account, m.Joined)
	if !known {
		chain, _, err := c.Chain(tx, m.Account)
		if err != nil {
			return err
		}
		if good, known = c.vouched(tx, chain, id, m); known {
			c.scheduler.note(k, good)
			c.WakeScheduler()
		}
	}
	switch {
	case !known:
		c.scheduler.want(k)
		c.WakeScheduler()
		return fault.New(fault.NotFound, "check member "+core.Short(m.Account),
			"the account's certificates are not known yet")
	case !good:
		return errForged(m.Account)
	}
	return nil
}

// newcomerCheckLife is the maximum age of the read of a certificate log that admits a requester.
const newcomerCheckLife = 2 * time.Minute

// A VouchCheck caches the result of verifying the signature of one credential. The zero value is empty.
type VouchCheck struct {
	cert *account.Cert // that the signature was verified with
	err  error
}

// verify returns chain.CheckVouch(statement, vouch). Every call must pass the same statement and vouch.
func (v *VouchCheck) verify(chain *account.Chain, statement, vouch []byte) error {
	g, _ := account.VouchGeneration(vouch) // CheckVouch reports a malformed one
	cert, _ := chain.Cert(g)
	if cert == nil || cert != v.cert {
		v.cert = cert
		v.err = chain.CheckVouch(statement, vouch)
	}
	return v.err
}

// CheckNewcomer is CheckCredential for a request to join or rejoin. It trusts only a recent read of the log,
// because a removed device can send certificates and a day record with its request. signature belongs to that request, and
// saves later calls the verification while the account's certificate is the same.
func (c *Engine) CheckNewcomer(tx *store.Tx, id ident.GroupID, m *groups.Member, signature *VouchCheck) error {
	chain, current, err := c.Chain(tx, m.Account)
	if err != nil {
		return err
	}
	recent := true
	if m.Account != c.Core.Me {
		p := tx.Peer(m.Account)
		chain = chain.UpTo(p.LoggedG)
		recent = c.Core.NowMS().Sub(p.CheckedAt).Abs() < newcomerCheckLife
	}
	unknown := fault.New(fault.NotFound, "check member "+core.Short(m.Account),
		"the account's newest certificates are not known")
	if chain == nil || !current {
		return unknown
	}
	err = signature.verify(chain, groups.CredentialBytes(id, m.Account, m.Sign), m.Credential)
	if errors.Is(err, fault.NotFound) {
		return err
	}
	if g, _ := account.VouchGeneration(m.Credential); err != nil || g != chain.G() {
		return errForged(m.Account)
	}
	if !recent {
		return unknown
	}
	return nil
}

// vouched reports whether an account vouches for a member's key. known is false if the chain cannot decide:
// it ends before the credential's generation, or starts after it with a recovery. Nor can a certificate that the
// account's log has not shown refute a key, because a stolen device can mail one of its own making.
func (c *Engine) vouched(tx *store.Tx, chain *account.Chain, id ident.GroupID, m *groups.Member) (good, known bool) {
	if chain == nil {
		return false, false
	}
	err := chain.CheckVouch(groups.CredentialBytes(id, m.Account, m.Sign), m.Credential)
	switch fault.KindOf(err) {
	case fault.NotFound, fault.Stale:
		return false, false
	case fault.Unauthenticated:
		generation, _ := account.VouchGeneration(m.Credential) // CheckVouch has parsed it
		return false, m.Account == c.Core.Me || generation <= tx.Peer(m.Account).LoggedG
	}
	return err == nil, true
}

func errForged(id ident.AccountID) error {
	return fault.New(fault.Denied, "check member "+core.Short(id),
		"the account has not certified the member's key")
}

// Chain returns the known certificates of an account and whether they are current. It returns Denied for
// an invalid account ID.
func (c *Engine) Chain(tx *store.Tx,
	id ident.AccountID) (chain *account.Chain, current bool, err error) {
	if id == c.Core.Me {
		c.Core.Keys.Read(func(s *account.State) { chain, current = s.Chain() })
		return chain, current, nil
	}
	p, err := c.People.Get(tx, id)
	if err != nil {
		return nil, false, fault.New(fault.Denied, "check member", "no account can have the ID %s",
			core.Short(id))
	}
	return p.Certs, p.Sealable(c.Core.Net.Now()), nil
}

// VerifyMember reports whether a member's account is known to vouch for its signing key. An error means that
// the member is an impostor. silent is set if the member has only introduced itself.
func (c *Engine) VerifyMember(tx *store.Tx, g *Group, id ident.AccountID, silent bool) (verified bool, err error) {
	m := g.State.Member(id)
	if id == c.Core.Me {
		return true, nil
	}
	if m == nil {
		return false, nil // no longer a member
	}
	_, known := tx.GroupVouched(g.ID, id, m.Joined)
	if silent && !known && len(g.State.Members()) > VerifiedAtOnce {
		return c.IsVerified(tx, g, m), nil
	}
	err = c.CheckCredential(tx, g.ID, m)
	if errors.Is(err, fault.Denied) {
		return false, err
	}
	return err == nil, nil
}
