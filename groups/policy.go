package groups

import (
	"slices"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

func denied(format string, args ...any) error {
	return fault.New(fault.Denied, "change group", format, args...)
}

func nothing(format string, args ...any) error {
	return fault.New(fault.Exists, "change group", format, args...)
}

// next returns the state after a change by author, and whether it starts a generation. It implements the
// whole policy: fault.Denied if the author lacks the right, fault.Exists if nothing would change.
func (c *core) next(ch *Change, author ident.AccountID, at unixms.Time) (out *core, fresh bool, err error) {
	if (ch.Kind == KindCreate) != (c.index == 0) {
		return nil, false, denied("only the first commit may create the group")
	}
	if c.over {
		return nil, false, denied("the group is disbanded")
	}
	out = c.clone()
	out.index++
	out.void, out.gaps = false, 0
	if ch.Kind == KindCreate {
		return out, true, out.begin(ch, author)
	}
	if ch.Kind == KindJoin {
		if c.gaps > 0 {
			return nil, false, fault.New(fault.Unavailable, "join group",
				"the next commit must be an admin's: the keys of %d generations are missing from the log",
				c.gaps)
		}
		return out, false, out.comeIn(ch, author, at)
	}
	if m := c.member(author); m == nil || m.Role != Admin {
		return nil, false, denied("the author is not an admin")
	}
	if fresh, err = out.change(ch, author, at); err != nil {
		return nil, false, err
	}
	if !fresh && len(ch.Leaves) > 0 {
		return nil, false, denied("leaf keys may change only with a new generation")
	}
	if fresh {
		out.gen++
	}
	if err := out.takeLeaves(ch.Leaves); err != nil {
		return nil, false, err
	}
	if out.admins() == 0 {
		return nil, false, denied("no admin would remain")
	}
	return out, fresh, nil
}

func (c *core) begin(ch *Change, author ident.AccountID) error {
	if len(ch.Adds) != 1 || ch.Adds[0].Member.Account != author || !ch.Adds[0].Member.goodKeys() {
		return denied("the creator is not the first admin")
	}
	m := *ch.Adds[0].Member
	m.Role, m.Joined, m.JoinedGen, m.LeafNumber, m.Door = Admin, 1, 1, 1, false
	c.gen, c.info, c.members = 1, ch.Info, []*Member{m.seal()}
	return nil
}

func (c *core) change(ch *Change, author ident.AccountID, at unixms.Time) (fresh bool, err error) {
	switch ch.Kind {
	case KindAdd:
		if len(ch.Adds) == 0 {
			return false, nothing("the change adds nobody")
		}
		if len(ch.Adds) > c.maxAdds() {
			return false, denied("the change adds %d members, want at most %d", len(ch.Adds), c.maxAdds())
		}
		for i := range ch.Adds {
			if err := c.join(&ch.Adds[i], at); err != nil {
				return false, err
			}
		}
	case KindRemove:
		return true, c.remove(ch, author)
	case KindRole:
		return c.setRole(ch, author)
	case KindInfo:
		if c.info.Equal(&ch.Info) {
			return false, nothing("the info is unchanged")
		}
		c.info = ch.Info
	case KindRekey:
		return true, nil
	case KindInvite:
		return false, c.invite(ch.Invite, author, at)
	case KindRevokeInvite:
		return false, c.revoke(ch)
	case KindDisband:
		c.over, c.invites = true, nil
	default:
		return false, denied("kind %d is unknown", ch.Kind)
	}
	return false, nil
}

// join adds a member if its invitation or rejoin is valid.
func (c *core) join(a *Addition, at unixms.Time) error {
	i, found := c.find(a.Member.Account)
	switch stay := c.lastStay(a.Member.Account); {
	case found:
		return nothing("the account is already a member")
	case slices.Contains(c.banned, a.Member.Account):
		return nothing("the account is banned")
	case len(c.members)+c.awaited(a.Member.Account, at) >= MaxMembers:
		return fault.New(fault.Limited, "change group", "the group has reached its limit of %d members and "+
			"invitees",
			MaxMembers)
	case a.Serial == 0:
		if stay == nil && a.Replaces != 0 || stay != nil && a.Replaces != stay.joined {
			return nothing("the rejoin does not refer to the account's last membership")
		}
	default:
		if err := c.use(a, stay, at); err != nil {
			return err
		}
	}
	if !a.goodKeys() {
		return denied("the keys of a new member are malformed")
	}
	if c.form != FormShared && c.knows(a.Member.Sign) {
		return nothing("the signing key belongs to another membership")
	}
	c.release(func(id ident.AccountID) bool { return id == a.Member.Account }, 0)
	m := *a.Member
	m.Role, m.Joined, m.JoinedGen, m.LeafNumber, m.Door = Plain, c.index, c.gen, 1, a.door
	c.members = slices.Insert(c.members, i, m.seal())
	return nil
}

// use validates an addition against its invitation and consumes one use.
func (c *core) use(a *Addition, stay *gone, at unixms.Time) error {
	k := slices.IndexFunc(c.invites, func(i Invite) bool { return i.Serial == a.Serial })
	if k < 0 || at > c.invites[k].NotAfter {
		return nothing("the invitation is revoked, used up or expired")
	}
	in := &c.invites[k]
	switch {
	case in.bound() && in.guest(a.Member.Account) == nil:
		return nothing("the invitation is for other accounts")
	case stay != nil && in.Gen < stay.removedGen:
		return nothing("the invitation is older than the removal of the account: ask for a new one")
	case a.ShareDays != in.ShareDays:
		return denied("the invitation shares %d days of history", in.ShareDays)
	case in.bound():
		return nil // release removes the guest
	}
	if in.Uses--; in.Uses == 0 {
		c.invites = slices.Delete(c.invites, k, k+1)
	}
	return nil
}

// release removes guests from invitation serial (0: all), closes emptied ones, and reports if it removed any.
func (c *core) release(out func(ident.AccountID) bool, serial uint64) (any bool) {
	for i := range c.invites {
		in := &c.invites[i]
		leaves := func(g Guest) bool { return out(g.Account) }
		if serial != 0 && in.Serial != serial || !slices.ContainsFunc(in.For, leaves) {
			continue
		}
		in.For = slices.DeleteFunc(slices.Clone(in.For), leaves)
		in.Uses, any = uint32(len(in.For)), true
	}
	c.invites = slices.DeleteFunc(c.invites, func(i Invite) bool { return i.Uses == 0 })
	return any
}

func (c *core) remove(ch *Change, author ident.AccountID) error {
	if len(ch.Targets) == 0 {
		return nothing("none of the accounts to remove is a member")
	}
	for _, t := range ch.Targets {
		i, ok := c.find(t.Account)
		if !ok || c.members[i].Joined != t.Joined {
			return nothing("an account to remove is not a member")
		}
		if t.Account == author {
			return denied("an admin cannot remove themselves")
		}
		m := c.members[i]
		c.members = slices.Delete(c.members, i, i+1)
		c.gone = append(c.gone, gone{account: m.Account, sign: m.Sign, joined: m.Joined,
			joinedGen: m.JoinedGen, removedGen: c.gen + 1})
		if ch.Ban {
			c.ban(m.Account)
		}
	}
	c.gone = c.gone[max(0, len(c.gone)-maxGone):]
	return nil
}

// ban bans an account, dropping the oldest ban beyond MaxBanned.
func (c *core) ban(id ident.AccountID) bool {
	if slices.Contains(c.banned, id) {
		return false
	}
	c.banned = append(c.banned, id)
	c.banned = c.banned[max(0, len(c.banned)-MaxBanned):]
	return true
}

func (c *core) setRole(ch *Change, author ident.AccountID) (fresh bool, err error) {
	if len(ch.Targets) != 1 {
		return false, nothing("the account is not a member")
	}
	i, ok := c.find(ch.Targets[0].Account)
	if !ok || c.members[i].Joined != ch.Targets[0].Joined {
		return false, nothing("the account is not a member")
	}
	if c.members[i].Role == ch.Role {
		return false, nothing("the member is already %v", ch.Role)
	}
	m := *c.members[i]
	fresh = ch.Role < m.Role
	if fresh && m.Account == author {
		return false, denied("an admin cannot lower their own role")
	}
	m.Role = ch.Role
	c.members[i] = m.seal()
	return fresh, nil
}

// invite opens an invitation, after dropping expired ones and earlier invitations of the same guests.
func (c *core) invite(in Invite, by ident.AccountID, at unixms.Time) error {
	c.invites = slices.DeleteFunc(c.invites, func(i Invite) bool { return at > i.NotAfter })
	places := 0 // seats that members take, which guests cannot reserve
	if len(in.keyedGuests()) > 0 {
		places = len(c.members)
		c.release(func(id ident.AccountID) bool { return in.guest(id) != nil }, 0)
	}
	i, found := slices.BinarySearchFunc(c.invites, in.Serial, func(i Invite, serial uint64) int {
		switch {
		case i.Serial < serial:
			return -1
		case i.Serial > serial:
			return 1
		}
		return 0
	})
	bound, doors := len(in.For), 0
	for i := range c.invites {
		bound += len(c.invites[i].For)
		doors += int(bit(c.door(&c.invites[i])))
	}
	switch {
	case found:
		return nothing("invitation %d already exists", in.Serial)
	case at > in.NotAfter:
		return nothing("the invitation has expired")
	case slices.ContainsFunc(in.For, func(g Guest) bool { return c.member(g.Account) != nil }):
		return nothing("an invitee is already a member")
	case slices.ContainsFunc(in.keyedGuests(), func(g Guest) bool { return !goodSign(g.Sign) || !goodLeaf(g.Leaf) }):
		return denied("an invitee's keys are malformed")
	case len(c.invites) >= MaxInvites:
		return fault.New(fault.Limited, "change group", "the group has reached its limit of %d invitations",
			MaxInvites)
	case c.door(&in) && doors >= MaxDoors:
		return fault.New(fault.Limited, "change group",
			"the public group has reached its limit of %d open links: revoke one", MaxDoors)
	case in.bound() && places+bound > MaxMembers:
		return fault.New(fault.Limited, "change group", "would have %d members and invited, want at most %d",
			len(c.members)+bound, MaxMembers)
	}
	in.Commit, in.Gen = c.index, c.gen
	if len(in.keyedGuests()) > 0 {
		in.By = by
	}
	if !in.bound() {
		in.Maker = by
	}
	c.invites = slices.Insert(c.invites, i, in)
	c.banned = slices.DeleteFunc(c.banned, func(id ident.AccountID) bool { return in.guest(id) != nil })
	return nil
}

func (c *core) revoke(ch *Change) error {
	changed := false
	if len(ch.Accounts) == 0 {
		n := len(c.invites)
		c.invites = slices.DeleteFunc(c.invites, func(i Invite) bool {
			return i.Serial == ch.Serial ||
				ch.Serial == 0 && i.bound()
		})
		changed = len(c.invites) != n
	} else {
		changed = c.release(func(id ident.AccountID) bool { return slices.Contains(ch.Accounts, id) },
			ch.Serial)
	}
	if ch.Ban {
		for _, id := range ch.Accounts {
			if c.member(id) != nil {
				return denied("a member can be banned only by a removal")
			}
			changed = c.ban(id) || changed
		}
	}
	if !changed {
		return nothing("no such invitation")
	}
	return nil
}

// accepts reports whether u is newer than its member's leaf key, and signed in the present membership.
func (c *core) accepts(u *LeafUpdate) bool {
	m := c.member(u.Account)
	return m != nil && u.Number > m.LeafNumber && verify(m.Sign, u.Signature, labelLeaf, u.signed(c.group))
}

func (c *core) takeLeaves(all []LeafUpdate) error {
	for i := range all {
		u := &all[i]
		if !c.accepts(u) {
			return denied("a leaf key is stale or not signed by its member")
		}
		k, _ := c.find(u.Account)
		m := *c.members[k]
		m.Leaf, m.LeafNumber = u.Leaf, u.Number
		c.members[k] = m.seal()
	}
	return nil
}

// prune drops the obsolete parts of ch. If no addition remains, it returns the first one's error.
func (c *core) prune(ch Change, at unixms.Time) (*Change, error) {
	if _, err := c.findInvite(ch.Invite.Serial); ch.Kind == KindInvite && err == nil {
		// The log would accept it in place of itself, but the nodes refuse keys that they already have.
		return nil, nothing("invitation %d already exists", ch.Invite.Serial)
	}
	seen := map[ident.AccountID]bool{}
	ch.Targets = slices.DeleteFunc(slices.Clone(ch.Targets), func(t Target) bool {
		m := c.member(t.Account)
		out := m == nil || m.Joined != t.Joined || seen[t.Account]
		seen[t.Account] = true
		return out
	})
	ch.Leaves = c.pruneLeaves(&ch)
	ch.Accounts = sorted(ch.Accounts)
	if bound := len(ch.Invite.For) > 0; bound {
		ch.Invite.For = slices.DeleteFunc(slices.Clone(ch.Invite.For),
			func(g Guest) bool { return c.member(g.Account) != nil })
		if ch.Invite.Uses = uint32(len(ch.Invite.For)); ch.Invite.Uses == 0 {
			return nil, nothing("all invitees are already members")
		}
	}
	if ch.Kind != KindAdd {
		return &ch, nil
	}
	var first error
	try := c.clone()
	try.index++
	ch.Adds = slices.DeleteFunc(slices.Clone(ch.Adds), func(a Addition) bool {
		err := try.join(&a, at)
		if first == nil {
			first = err
		}
		return err != nil
	})
	if len(ch.Adds) > 0 {
		first = nil
	}
	return &ch, first
}

// pruneLeaves keeps each remaining member's newest update that is valid and unapplied, up to leafRoom.
func (c *core) pruneLeaves(ch *Change) []LeafUpdate {
	out := slices.DeleteFunc(slices.Clone(ch.Leaves), func(u LeafUpdate) bool {
		gone := slices.ContainsFunc(ch.Targets, func(t Target) bool {
			return ch.Kind == KindRemove &&
				t.Account == u.Account
		})
		return gone || !c.accepts(&u)
	})
	newest := map[ident.AccountID]uint32{}
	for _, u := range out {
		newest[u.Account] = max(newest[u.Account], u.Number)
	}
	out = slices.DeleteFunc(out, func(u LeafUpdate) bool { return u.Number != newest[u.Account] })
	return out[:min(len(out), c.leafRoom(len(ch.Targets)))]
}

const (
	contentOverhead = 1 + 33 + 8 + 3 + 32 + 2 + 64 // bytes besides the change and the earlier keys
	leafUpdateSize  = 33 + 4 + leafSize + 64
	targetSize      = 33 + 8
	maxBeside       = 512 // most targets whose revocation fits in one request with the largest commit
)

// leafRoom returns how many leaf updates fit beside so many targets. A removal must always fit in a commit
// and, if it revokes keys, in one request. Omitted updates wait for the next generation.
func (c *core) leafRoom(targets int) int {
	room := maxPlain
	if c.form != FormShared && targets > maxBeside {
		room = nextSmaller
	}
	return (room - contentOverhead - 8 - targetSize*targets - 32*(int(c.gaps)+1)) / leafUpdateSize
}
