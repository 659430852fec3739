package groups

import (
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Needs returns the locator of this account's key slot for the commit after the head, and whether the commit
// must have one. If so, fetch the slot, and pass nil to Apply only if the nodes do not have it. Errors:
// Corrupt.
func (s *State) Needs(b []byte) (at Locator, must bool, err error) {
	c, err := decodeCommit(b)
	if err != nil {
		return at, false, err
	}
	switch {
	case c.Kind == KindDisband:
		return at, false, nil
	case s.grant == nil:
		return locate(&s.first, c.Generation, 0), true, nil
	case c.Generation != s.core.gen:
		return locate(&s.grant.next, c.Generation, 0), true, nil
	case c.Kind == KindRole:
		return locate(&s.grant.next, c.Generation, c.Index), s.raises(c), nil
	}
	return at, false, nil
}

// raises reports whether c, applied to the head, promotes this account.
func (s *State) raises(c *commit) bool {
	p, err := s.open(c, &s.grant.all)
	if err != nil {
		return false
	}
	ch, err := decodeChange(c.Kind, p.change)
	return err == nil && len(ch.Targets) == 1 && ch.Targets[0].Account == s.self && ch.Role > s.grant.role
}

// Apply applies the commit that follows the head, given this account's key slot for it or nil. It is atomic,
// and applying a commit twice has no effect.
//
// A correctly signed commit whose content is malformed or violates the policy is void: for all members it
// advances only the head and the generation. A promoted member without a valid slot gains the role's keys
// only with the next generation.
//
// Errors: Stale (earlier commits are missing), Corrupt (a fork, a malformed commit, or another commit's
// slot), Unauthenticated (not signed by the current admin key), Denied (it starts a generation that excludes
// this account).
func (s *State) Apply(now time.Time, b, slot []byte) error {
	c, err := decodeCommit(b)
	if err != nil {
		return err
	}
	if done, err := s.follows(c); done || err != nil {
		return err
	}
	if err := s.checkHeader(c); err != nil {
		return err
	}
	g, past, o := s.grant, s.past, (*opened)(nil)
	if fresh := c.Generation != s.core.gen && c.Kind != KindDisband; fresh {
		if slot == nil {
			return fault.New(fault.Denied, "apply commit", "generation %d has no slot for this account",
				c.Generation)
		}
		if o, err = s.openSlot(c, s.locatorOf(c), slot, ownLeaves(s.leaves)); err != nil {
			return err
		}
		g = o.grant
		if s.grant != nil {
			past = after(past, &s.grant.all)
		}
	}
	t, err := s.shared.take(&s.place, s.core, c, &g.all, past)
	if err != nil {
		return err
	}
	me := t.core.member(s.self)
	if me == nil {
		return fault.New(fault.Denied, "apply commit", "commit %d excludes this account", c.Index)
	}
	if o == nil && me.Role > g.role && slot != nil { // a bad slot only withholds the new keys
		if raised, err := s.openSlot(c, s.locatorOf(c), slot, ownLeaves(s.leaves)); err == nil &&
			raised.of(t) && raised.role > g.role && raised.all.b == g.all.b {
			o, g = raised, raised.grant
		}
	} else if o != nil && t.why == nil && !o.of(t) {
		return fault.New(fault.Corrupt, "apply commit",
			"the slot is not signed by the author of commit %d, or has the wrong day", c.Index)
	}
	s.adopt(now, c, t, g, o)
	return nil
}

// locatorOf returns the locator of this account's slot for c.
func (s *State) locatorOf(c *commit) Locator {
	switch {
	case s.grant == nil:
		return locate(&s.first, c.Generation, 0)
	case c.Generation != s.core.gen:
		return locate(&s.grant.next, c.Generation, 0)
	}
	return locate(&s.grant.next, c.Generation, c.Index)
}

// checkHeader repeats the nodes' checks. A commit that fails them was never in the log.
func (s *State) checkHeader(c *commit) error {
	signer := s.pks.admin
	if c.Index == 1 {
		signer = s.mailbox
	}
	return s.checkSigned(c, signer, s.core.gen, s.core.form, &s.pks)
}

// checkSigned verifies a commit's signature, and checks its form and keys against the previous ones.
func (at *place) checkSigned(c *commit, signer [32]byte, gen ident.GroupGeneration, form Form,
	before *publics) error {
	if c.Kind == KindJoin {
		signer = before.write
	}
	if !c.Verify(at.mailbox, signer) {
		return fault.New(fault.Unauthenticated, "read commit",
			"commit %d is not signed by the preceding admin or write key", c.Index)
	}
	if c.Form != form {
		return fault.New(fault.Corrupt, "read commit", "commit %d has form %d, but the group has form %d",
			c.Index, c.Form, form)
	}
	if c.Kind == KindJoin && c.Generation != gen {
		return fault.New(fault.Corrupt, "read commit", "commit %d begins a generation, but is a join",
			c.Index)
	}
	if c.Generation != gen && c.Generation != gen+1 {
		return fault.New(fault.Corrupt, "read commit", "commit %d is of generation %d, want %d or the next",
			c.Index, c.Generation, gen)
	}
	if pks := publicsOf(&c.CommitHeader); c.Generation == gen && pks != *before {
		return fault.New(fault.Corrupt, "read commit", "commit %d changes keys within a generation", c.Index)
	}
	return nil
}

// adopt installs the result of a commit. o is the slot that provided g, or nil if g is unchanged.
func (s *State) adopt(now time.Time, c *commit, t *taken, g *grant, o *opened) {
	if t.core.gen != s.core.gen {
		last := Day(now)
		if t.at != 0 {
			last = min(last, t.at.Day())
		}
		for i := range s.chains {
			s.chains[i].retire(last)
		}
		if len(s.chains) == maxChains {
			s.chains = s.chains[1:]
		}
		s.chains = append(s.chains, chain{g: g.g, day: g.day, live: true, ck: g.ck})
		s.pks = publicsOf(&c.CommitHeader)
	}
	if o != nil {
		s.at = o.at
		if !o.door {
			s.leaves = ownLeaves(s.leaves)
		}
	}
	me := t.core.member(s.self)
	g.ck.wipe()
	g.lower(me.Role)
	s.first.wipe()
	s.grant, s.core, s.past = g, t.core, t.past
	s.heads = append(s.heads, c.hash)
	s.heads = s.heads[max(0, len(s.heads)-keptHeads):]
	for i := range s.leaves {
		if l := &s.leaves[i]; l.number != doorLeaf && l.number < me.LeafNumber && l.until == 0 {
			l.until = unixms.Of(now.Add(leafLife))
		}
	}
}

// Described summarizes a commit.
type Described struct {
	Index      uint64
	Generation ident.GroupGeneration // in force after it
	Kind       Kind
	Hash       [32]byte
	Void       bool            // it changed nothing, and its author is unknown
	Author     ident.AccountID // of a commit that is not void
	At         unixms.Time     // as claimed by the author
	Change     *Change
}

// Describe summarizes the commit that was applied last. Errors: Invalid (it is another commit).
func (s *State) Describe(b []byte) (*Described, error) {
	c, err := decodeCommit(b)
	if err != nil {
		return nil, err
	}
	if _, sum := s.Head(); sum != c.hash || s.grant == nil {
		return nil, fault.New(fault.Invalid, "describe commit", "commit %d is not the head", c.Index)
	}
	return s.describe(c, s.core.void, &s.grant.all)
}

// describe summarizes a commit. all is the member secret of its generation.
func (s *State) describe(c *commit, void bool, all *secret) (*Described, error) {
	d := &Described{Index: c.Index, Generation: c.Generation, Kind: c.Kind, Hash: c.hash, Void: void}
	if d.Void {
		return d, nil
	}
	p, err := s.open(c, all)
	if err != nil {
		return nil, err
	}
	d.Author, d.At = p.author, p.at
	d.Change, err = decodeChange(c.Kind, p.change)
	return d, err
}
