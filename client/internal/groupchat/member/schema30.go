package member

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"

	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// oldMembership holds the columns and task markers in which profiles before schema 31 described a membership.
type oldMembership struct {
	Status                    string
	Invitation, Keys, Request hexBytes
	Asked                     int
	Past                      ident.GroupGeneration
	Cause                     string
	Markers                   map[string]struct {
		Due  unixms.Time
		Note hexBytes
	}
}

type hexBytes []byte

// UnmarshalText implements encoding.TextUnmarshaler.
func (h *hexBytes) UnmarshalText(text []byte) (err error) {
	*h, err = hex.AppendDecode(nil, text)
	return err
}

// isOldMembership reports whether a row's membership is the JSON of an oldMembership.
func isOldMembership(b []byte) bool { return bytes.HasPrefix(b, []byte("{")) }

// migrate fills in the record of a group whose row has an oldMembership. The next settle stores it.
func (c *Engine) migrate(tx *store.Tx, g *Group) error {
	var old oldMembership
	if err := json.Unmarshal(g.Membership, &old); err != nil {
		return fault.Wrap(fault.Corrupt, "read membership", err)
	}
	c.ReadTerm(tx, g)
	refused := old.migrateTerm(&g.Record)
	if err := c.migrateJoin(tx, g, &old); err != nil {
		return err
	}
	g.Record = membership.Merge(g.Record, c.unpackOffer(tx, g.ID, old.Markers["reserve"].Note))

	l := c.Local(tx, g)
	keys, sent := old.Markers["asked"].Note, c.Core.NowMS()
	if len(keys) > 0 {
		sent = old.Markers["asked"].Due.Add(-2 * l.Keep)
	} else if old.Status == "returning" || old.Status == "removed" {
		keys = old.Keys
	}
	rejoin, err := groups.UnmarshalKeys(keys)
	if err != nil && refused {
		rejoin, err = groups.NewKeys(rand.Reader)
	}
	if err == nil {
		g.Record.Begin(rejoin.SignPublic(), rejoin.Marshal(), membership.Invitation{}, l, sent)
	}
	if refused {
		g.Record.Refuse(g.Record.Term.Joined)
	}
	return nil
}

// migrateTerm adds the term to r, which has the facts of the groups document. It reports whether the membership has
// ended only on an admin's word.
func (old *oldMembership) migrateTerm(r *membership.Record) (refused bool) {
	stay := devicesync.AsUint(old.Markers["stay"].Note)
	switch old.Status {
	case "returning":
		if found := devicesync.AsUint(old.Markers["found"].Note); found != 0 {
			r.Admit(found)
		}
		r.Undo(0) // a member that does not know its admission
	case "left":
		r.End(stay, membership.TermLeft, old.Past)
	case "disbanded":
		r.End(max(stay, r.Term.Joined), membership.TermDisbanded, old.Past)
	case "removed":
		member := r.Term.Phase != membership.TermNone && !r.Term.Ended()
		if member && (len(old.Keys) > 0 || old.Past == 0) {
			return true
		}
		r.End(stay, membership.TermRemoved, old.Past)
	}
	return false
}

// migrateJoin adds the stored invitation as an offer or an attempt.
func (c *Engine) migrateJoin(tx *store.Tx, g *Group, old *oldMembership) error {
	r, l, now := &g.Record, c.Local(tx, g), c.Core.NowMS()
	if used, err := groups.DecodeInvitation(old.Markers["invitation"].Note); err == nil && g.Opens() {
		if me := g.State.Member(c.Core.Me); me != nil {
			r.Begin(me.Sign, nil, membership.InvitationOf(used), membership.Local{Removal: l.Removal}, 0)
			r.Grant(me.Joined, me.Sign, min(now, old.Markers["invitation"].Due.Add(-membership.InvitationLife)))
		}
	}
	in, err := groups.DecodeInvitation(old.Invitation)
	if err != nil {
		old.migrateOutcome(r, l, now)
		return nil
	}
	offer := c.OfferOf(tx, in, g.Since)
	if in.Bound || old.Status == "invited" {
		offer.Automatic = offer.ByContact && g.State != nil // it came before the removal that it follows
		r.Receive(offer)
	}
	keys, err := groups.UnmarshalKeys(old.Keys)
	switch {
	case old.Status == "returning" && !in.Bound: // a link that waits for the answer to a rejoin
		_, err := c.Begin(tx, g, offer.Invitation)
		return err
	case err == nil && (old.Status == "waiting" || old.Status == "declined"):
		id := membership.ID(keys.SignPublic())
		r.Begin(id, old.Keys, offer.Invitation, l, now)
		if len(old.Request) > 0 {
			r.NeedAdmin(id, old.Cause)
		}
		if len(old.Request) > 0 && old.Status == "waiting" {
			r.SetRequest(id, membership.Request{Generation: l.Generation, Body: old.Request, Stored: old.Asked != 0})
		}
		g.Unshared = true
	}
	if old.Status == "declined" {
		r.Decline(l, now)
	}
	return nil
}

// migrateOutcome adds the outcome of a join whose invitation is gone.
func (old *oldMembership) migrateOutcome(r *membership.Record, l membership.Local, now unixms.Time) {
	gone := membership.Invitation{ID: membership.ID{1}, Direct: true}
	switch {
	case old.Status == "declined":
		r.Begin(gone.ID, nil, gone, l, now)
		r.Decline(l, now)
	case old.Cause != "" && (old.Status == "removed" || old.Status == "left"):
		r.Begin(gone.ID, nil, gone, l, now)
		r.Fail(gone.ID, old.Cause)
	}
}
