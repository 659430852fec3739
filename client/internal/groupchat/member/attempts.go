package member

import (
	"bytes"
	"crypto/rand"
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

// Begin adds an attempt with new keys to g's record, and returns it. The caller must settle the group.
func (c *Engine) Begin(tx *store.Tx, g *Group, in membership.Invitation) (membership.Attempt, error) {
	keys, err := groups.NewKeys(rand.Reader)
	if err != nil {
		return membership.Attempt{}, err
	}
	g.Record.Begin(keys.SignPublic(), keys.Marshal(), in, c.Local(tx, g), c.Core.NowMS())
	g.Unshared = true
	return g.Record.Attempts[keys.SignPublic()], nil
}

// OpenAttempt decodes the secrets of a join.
func OpenAttempt(a membership.Attempt) (*groups.Invitation, *groups.Keys, error) {
	in, err := groups.DecodeInvitation(a.Invitation.Secret)
	if err != nil {
		return nil, nil, err
	}
	keys, err := groups.UnmarshalKeys(a.Keys)
	return in, keys, err
}

// ErrOldLink is the error of a join by a link that predates the removal of the account.
var ErrOldLink = fault.New(fault.Denied, "join group",
	"the link is older than the removal of this account: ask for a new one").Because(reason.GroupLinkOutdated)

// certifyRequest makes the request of a join that has none, or whose credential is from a past account generation.
func (c *Engine) certifyRequest(tx *store.Tx, g *Group) {
	a, asks := g.Due(membership.AskAdmins)
	if !asks {
		return
	}
	generation := c.Local(tx, g).Generation
	if a.Request.Body != nil && a.Request.Generation >= generation {
		return
	}
	body, err := c.makeRequest(a)
	if err != nil {
		c.Core.Log.Debug("join request not made", "error", err) // this device is out of its account
		return
	}
	g.Record.SetRequest(a.ID, membership.Request{Generation: generation, Body: body})
	c.derive(tx, g)
}

func (c *Engine) makeRequest(a membership.Attempt) ([]byte, error) {
	in, keys, err := OpenAttempt(a)
	if err != nil {
		return nil, err
	}
	credential, err := c.Credential(in.Group, keys.SignPublic())
	if err != nil {
		return nil, err
	}
	return in.Request(c.Core.Me, keys, credential)
}

// firstLook delays the first look, because a sibling's handover usually makes it unnecessary.
const firstLook = 2 * time.Second

// RejoinKeys returns the keys for a rejoin request that is about to be sent. All devices repeat it with the same ones.
func (c *Engine) RejoinKeys(tx *store.Tx, g *Group) (*groups.Keys, error) {
	if a := g.Record.CurrentRejoin(c.Local(tx, g), c.Core.NowMS()); a != nil {
		g.Record.Touch(a.ID, c.Core.NowMS())
		return groups.UnmarshalKeys(a.Keys)
	}
	a, err := c.Begin(tx, g, membership.Invitation{})
	if err != nil {
		return nil, err
	}
	return groups.UnmarshalKeys(a.Keys)
}

// AskAgain starts over with asking the other devices for the keys, unless a rejoin with spare keys is under way.
func (c *Engine) AskAgain(tx *store.Tx, id ident.GroupID) {
	if !TaskSpare.Has(tx, id) {
		TaskReturn.Drop(tx, id)
		wait := c.Core.Tunables.GroupAsk
		if c.RecoveredAlone() {
			wait = 0
		}
		TaskAsk.add(tx, id, c.After(wait))
	}
}

// RecoveredAlone reports whether the account's newest generation is a recovery that has excluded all other devices. No
// handover can be on its way then.
func (c *Engine) RecoveredAlone() (alone bool) {
	c.Core.Keys.Read(func(s *account.State) {
		chain, ok := s.Chain()
		alone = ok && chain.Head().ReplacesDevices()
	})
	return alone
}

// NoteAdmin adds an account to the admins whom this one can ask to rejoin.
func (c *Engine) NoteAdmin(tx *store.Tx, id ident.GroupID, admin ident.AccountID) error {
	if admin == c.Core.Me {
		return nil
	}
	if err := c.Core.Docs(tx).Add(devicesync.GroupAdmins, string(id[:]), admin[:]); !errors.Is(err, fault.Limited) {
		return err
	}
	return nil
}

// Lists reports whether this device knows that an account is or was a member or a guest of g.
func (c *Engine) Lists(tx *store.Tx, g *Group, id ident.AccountID) bool {
	if slices.Contains(c.Admins(tx, g.ID), id) {
		return true
	}
	if g.State == nil {
		return false
	}
	return g.State.Member(id) != nil || g.OpenInvite(id) != nil || EndedMembership(tx, g, id) != 0
}

// Admins returns a group's other admins according to the groups document.
func (c *Engine) Admins(tx *store.Tx, id ident.GroupID) (out []ident.AccountID) {
	for _, b := range c.Core.Docs(tx).Elements(devicesync.GroupAdmins, string(id[:])) {
		if len(b) == len(c.Core.Me) && !bytes.Equal(b, c.Core.Me[:]) && len(out) < devicesync.MaxGroupAdmins {
			out = append(out, ident.AccountID(b))
		}
	}
	return out
}
