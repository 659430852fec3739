package takeover

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/groupchat/successor"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A stranded group gets its successor as in a take-over, on other evidence: each device judges the founder by its own last
// state. It follows the first record of an admin, and asks its user about that of another member. An admin's device that
// finds no record founds the successor.

// A stranding is a device's knowledge of a stranded group during one run of member.TaskContinue.
type stranding struct {
	member.Continuation
	id      ident.GroupID
	state   *groups.State     // a copy; nil without keys
	admins  []ident.AccountID // without keys, as the groups document has them
	census  *groups.Census    // for a successor; nil without keys, unless the account is the only admin
	removal unixms.Time       // when the account last removed a device
	later   laterCensus
	behind  bool // the founder or a sibling knows later commits; set by compare
}

// lacks reports whether a successor has to leave an account out.
func (s *stranding) lacks(id ident.AccountID) bool {
	return slices.Contains(s.Excluded, id) || slices.Contains(s.later.missing, id)
}

func (s *stranding) isAdmin(id ident.AccountID) bool {
	if s.state == nil {
		return slices.Contains(s.admins, id)
	}
	m := s.state.Member(id)
	return m != nil && m.Role == groups.Admin && !s.lacks(id)
}

// mayBeMember is true for any account if the device lacks the keys.
func (s *stranding) mayBeMember(id ident.AccountID) bool {
	return s.state == nil || s.state.Member(id) != nil && !s.lacks(id)
}

// disowns reports whether a removed device of this account could have written one of its records.
func (s *stranding) disowns(r successor.Record) bool {
	return r.Unproven || r.EndedAt != 0 && r.EndedAt <= s.removal
}

// knowsNewerKeys reports whether a record's author has had newer keys in the group. That is all that a member who is no contact
// sees of a revocation. A modified client can hide it.
func (s *stranding) knowsNewerKeys(r successor.Record) bool {
	return s.state != nil && r.Keys.Precede(s.state.Member(r.By))
}

// trustsCensus reports whether the census behind a record is safe to follow. The author's recovery must not make that of a
// revoked device valid.
func (s *stranding) trustsCensus(r successor.Record) bool {
	if s.state == nil || r.Roster == s.state.Roster() {
		return true
	}
	head, _ := s.state.Head()
	return r.Unforked && r.Head >= head
}

func (c *TakeOvers) StrandingOf(tx *store.Tx, g *member.Group) *stranding {
	s := &stranding{id: g.ID, admins: c.Admins(tx, g.ID), removal: c.Local(tx, g).Removal}
	s.Continuation, _ = member.TaskContinue.Note(tx, g.ID)
	if g.Opens() {
		s.state = g.State.Clone()
		s.census = c.censusOf(s.state)
		s.later = s.compareCensus(c.sharedCensus(tx, g.ID))
	} else if len(c.Spares(tx, g.ID)) > 0 {
		s.census = c.sharedCensus(tx, g.ID)
	}
	return s
}

// continueStranded runs member.TaskContinue.
func (c *TakeOvers) continueStranded(ctx context.Context, e store.GroupTask) error {
	if err := c.Core.WaitOnline(ctx); err != nil {
		return err
	}
	if err := errors.Join(c.Core.CheckRestore(ctx), c.CheckMayStore(ctx), c.HearFromDevices(ctx)); err != nil {
		return err
	}
	var s *stranding
	followable, joins := false, false
	err := c.RunIfUnchanged(e, func(tx *store.Tx, fx *core.Effects, g *member.Group) error {
		followable = c.Followable(tx, g)
		newest := c.Newest(tx, g.ID)
		earlier, continued := c.StrandedPredecessor(tx, newest)
		switch {
		case !c.Stranded(tx, g.ID): // the user has returned to the old link
			member.TaskContinue.Drop(tx, g.ID)
		case c.Proposed(tx, g.ID): // it has lost a race or was disowned, so its members are not the conversation's
			member.TaskContinue.Set(tx, g.ID, store.Held)
		case g.View.Attempt != nil && newest == g.ID && !followable:
			joins = true
		case continued && earlier == g.ID, followable:
			s = c.StrandingOf(tx, g)
			if newest == g.ID {
				return c.shareCensus(tx, s)
			}
		case g.State == nil && !g.Lives() && newest == g.ID: // another join starts the task again
			member.TaskContinue.Drop(tx, g.ID)
		default:
			member.TaskContinue.Set(tx, g.ID, store.Held)
			if newest == g.ID && g.State != nil {
				return c.leaveStranded(tx, fx, g)
			}
			if newest != g.ID { // it may have been only proposed at its last run
				c.ContinueSoon(tx, newest)
			}
		}
		return tx.Err()
	})
	if err == nil && joins {
		return c.awaitMove(ctx, e)
	}
	if err != nil || s == nil {
		return err
	}
	if c.Resolve(s.id) == s.id {
		if err := c.findSuccessor(ctx, s); err != nil {
			return err
		}
	}
	if c.Resolve(s.id) != s.id {
		return c.completeSuccessor(ctx, e, s)
	}
	return c.UpdateForTask(e, func(tx *store.Tx, g *member.Group) error {
		next := c.nextLook(max(s.Since, s.Invited))
		if followable && !c.Followable(tx, g) { // the user has left during this run, which could not be made due again
			next = c.Core.NowMS()
		}
		member.TaskContinue.SetNote(tx, s.id, next, s.Continuation)
		return tx.Err()
	})
}

// awaitMove is the part of member.TaskContinue for an account that waits to join.
func (c *TakeOvers) awaitMove(ctx context.Context, e store.GroupTask) error {
	if err := c.successors.EndLostJoin(ctx, e.Group); err != nil {
		return err
	}
	return c.UpdateForTask(e, func(tx *store.Tx, g *member.Group) error {
		note, _ := member.TaskContinue.Note(tx, g.ID)
		next := c.nextLook(note.Since)
		if g.View.Attempt == nil {
			next = c.Core.NowMS()
		}
		member.TaskContinue.SetNote(tx, g.ID, next, note)
		return tx.Err()
	})
}

// leaveStranded completes the account's departure, of which it can tell nobody.
func (c *TakeOvers) leaveStranded(tx *store.Tx, fx *core.Effects, g *member.Group) error {
	for _, row := range tx.GroupChanges(g.ID) {
		tx.DropGroupChange(row.N)
	}
	g.EndTerm(membership.TermLeft)
	c.NoticeEnded(tx, fx, g, membership.TermLeft, envelope.Envelope{StoredAt: unixms.Of(fx.Now)})
	return errors.Join(c.EraseKeys(tx, g), c.Settle(tx, fx, g))
}

// nextLook returns when to run member.TaskContinue again. It also runs at each start, and when an invitation arrives.
func (c *TakeOvers) nextLook(since unixms.Time) unixms.Time {
	const shortest, longest = 10 * time.Second, 10 * time.Minute
	return c.After(min(max(c.Core.NowMS().Sub(since)/8, shortest), longest))
}

// findSuccessor follows a record, notes one that the user must be asked about, or founds the successor.
func (c *TakeOvers) findSuccessor(ctx context.Context, s *stranding) error {
	for range 2 { // the second round follows the record that has won
		l, err := c.successors.ReadContinuations(ctx, s.id, s.Pinned, s.mayBeMember)
		if err != nil {
			return err
		}
		awaited, err := c.followRecords(s, l)
		if err != nil || c.Resolve(s.id) != s.id || s.census == nil {
			return err
		}
		if !c.shouldFound(ctx, s, awaited) {
			return nil
		}
		if err := c.foundForStranded(ctx, s, l); err != nil {
			return err
		}
	}
	return nil
}

// shouldFound reports whether this device founds the successor of a group whose census it has. awaited is the result of
// followRecords.
func (c *TakeOvers) shouldFound(ctx context.Context, s *stranding, awaited bool) bool {
	if s.Insists { // the user has decided
		return true
	}
	if s.state == nil && c.Core.Keys.ManyDevices() && c.Core.NowMS().Sub(s.Since) < c.Core.Tunables.GroupPatience {
		return false // another device may have the keys, and know more
	}
	if s.state != nil && !s.state.Admin() { // a member waits for an admin, or for the user's command
		return false
	}
	if awaited { // another admin may yet confirm an existing successor
		return false
	}
	if s.Offer != nil { // the user has yet to answer whether to follow another member's
		return false
	}
	if s.Linked { // the new device may lack the old group's keys, and then needs the successor even without other members
		return true
	}
	return !c.mayBeBehind(s.Since) && c.hasCompany(ctx, s.census)
}

// answerTime is the time allowed for an online contact to report that this device is behind.
const answerTime = 8 * time.Second

// mayBeBehind reports whether members may reject this device's record, because it lacks the account's newest keys. If a weekly
// change was due on the lost cluster, it waits for their answer from a time on.
func (c *TakeOvers) mayBeBehind(since unixms.Time) (may bool) {
	changeWasDue := c.Core.Keys.ManyDevices() && c.Core.ContinuedAt().Sub(c.Core.LastCertAt()) >= 7*core.Day
	if changeWasDue && c.Core.NowMS().Sub(since) < answerTime {
		return true
	}
	_ = c.Core.View(func(tx *store.Tx) error { // the caller's next transaction reports a failure
		may = c.Core.Behind(tx) != nil
		return nil
	})
	return may
}

// followRecords reports whether another admin's account may yet confirm an outdated record.
func (c *TakeOvers) followRecords(s *stranding, l *successor.ContinuationLog) (awaited bool, err error) {
	s.Offer = nil
	early := c.Core.NowMS() < c.MembersContinueFrom()
	for _, r := range l.Records {
		own, outdated := r.By == c.Core.Me, !r.FromCensus() && s.knowsNewerKeys(r)
		doubted := outdated || r.FromCensus() && !s.trustsCensus(r)
		switch {
		case own && s.disowns(r):
		case !own && (r.EndedAt != 0 || early && outdated):
			awaited = awaited || early && s.isAdmin(r.By)
		case own, r.Successor == s.Accepted, s.isAdmin(r.By) && !doubted:
			if err := c.successors.Adopt(l.Key, r.By, r.Successor, nil); err != nil {
				return false, err
			}
		case s.Offer == nil && !slices.Contains(s.Declined, r.By):
			s.Offer = &member.Offer{By: r.By, Successor: r.Successor}
		}
	}
	return awaited, nil
}

// maxAskedFor limits the members that one call of hasCompany looks for.
const maxAskedFor = 32

// hasCompany reports whether another member has come to this cluster, or none is left. A group moves for good, which it should
// not because one admin has accepted a stranger's link.
func (c *TakeOvers) hasCompany(ctx context.Context, old *groups.Census) bool {
	ctx, stop := stall.WithTimeout(ctx, member.RequestTimeout)
	defer stop()
	others := c.guestsOf(old)
	for _, i := range rand.Perm(len(others))[:min(len(others), maxAskedFor)] {
		if c.People.Fetch(ctx, others[i], 0) == nil {
			return true
		}
	}
	return !slices.ContainsFunc(others, func(id ident.AccountID) bool {
		p, err := c.People.Lookup(id)
		return err != nil || !p.Certs.Deleted()
	})
}

// foundForStranded prepares a successor, and records it unless the log has grown meanwhile.
func (c *TakeOvers) foundForStranded(ctx context.Context, s *stranding, l *successor.ContinuationLog) error {
	id, err := c.prepare(ctx, founding{old: s.census, key: l.Key, without: slices.Concat(s.Excluded, s.later.missing)})
	if err != nil {
		return err
	}
	entry := s.census.Continuation(id)
	for range member.LogWitnesses {
		err := c.successors.AppendContinuation(ctx, l, entry)
		if err == nil || errors.Is(err, fault.Unavailable) || ctx.Err() != nil {
			return err
		}
		c.Core.Net.Elsewhere(l.Key.Mailbox())
		known := len(l.Records)
		if l, err = c.successors.ReadContinuations(ctx, s.id, s.Pinned, s.mayBeMember); err != nil || len(l.Records) > known {
			return err
		}
	}
	// A former member can make the log unusable. The members then follow their invitations alone.
	return c.successors.Adopt(l.Key, c.Core.Me, id, nil)
}
