package model

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client"
)

const (
	linkLifetime = 20 * day
	linkUses     = 10
)

var forms = map[string]client.GroupForm{
	"shared":   client.GroupShared,
	"own-keys": client.GroupOwnKeys,
	"public":   client.GroupPublic,
}

// groupOn returns g as d shows it, or the zero Group if d does not know it.
func (m *model) groupOn(d *device, g *group) client.Group {
	v, err := d.Group(g.idIn(d.account)).Get(m.t.Context())
	if v.Status != client.GroupJoined && v.Status != client.GroupReturning && m.findSuccessor(d, g, err == nil) {
		v, err = d.Group(g.idIn(d.account)).Get(m.t.Context())
	}
	if err != nil && !errors.Is(err, client.ErrNotFound) {
		m.report("internal-error", "read %s on %s: %v", g.name, d, err)
	}
	return v
}

// lists reports whether a is a member or an invitee.
func lists(v client.Group, a *account) bool {
	return slices.ContainsFunc(v.Members, func(member client.GroupMember) bool { return member.Account == a.id })
}

// holds reports whether a request of a waits for an admin's approval.
func holds(v client.Group, a *account) bool {
	return slices.ContainsFunc(v.Pending, func(p client.GroupPending) bool { return p.Held && p.Account == a.id })
}

// historyStart returns the time from which a grant of some days of history, made now, lets an account read.
// History is granted in whole days.
func historyStart(days int) time.Time {
	if days == 0 {
		return time.Now()
	}
	return time.Now().Truncate(day).Add(-time.Duration(days) * day)
}

// admit records an attempt to make the account a member that may read from a time on.
func (s *membership) admit(from time.Time, err error) {
	if rejected(err) {
		return
	}
	s.possible = append(s.possible, span{from, never})
	s.admitted = time.Now()
	s.leaving = false
	s.unknown = s.unknown || err != nil
}

// noteMemberships records the joins and departures that have been committed in the background.
func (m *model) noteMemberships() {
	for _, g := range m.groups {
		m.noteTakeOver(g)
		m.noteHeirs(g)
		for a, s := range g.members {
			switch {
			case s.unknown || !s.possible.isOpen():
			case s.leaving:
				m.noteDeparture(g, a)
			case m.lostKeysLimit(a, g) != noLimit, m.unsharedJoinLimit(a, g) != noLimit:
				s.certain.set(false)
			case !s.certain.isOpen():
				s.certain.set(slices.ContainsFunc(a.current(), func(d *device) bool {
					v := m.groupOn(d, g)
					return v.Status == client.GroupJoined && v.Commits > s.commits
				}))
			}
		}
	}
}

// noteHeirs records the promotions by admins who found that the others had left too.
func (m *model) noteHeirs(g *group) {
	left := filter(m.admins(g), func(a *account) bool { return g.member(a).left.by != nil })
	if len(left) == 0 {
		return
	}
	for _, d := range filter(m.devices(), func(d *device) bool { return !d.gone() }) {
		for _, member := range m.groupOn(d, g).Members {
			a := find(m.accounts, func(a *account) bool { return a.id == member.Account })
			if a != nil && member.Role == client.RoleAdmin && !slices.Contains(m.admins(g), a) {
				g.member(a).promoted = time.Now()
				g.member(a).succeeds = true
			}
		}
	}
}

func (m *model) noteDeparture(g *group, a *account) {
	s := g.member(a)
	for _, d := range filter(m.devices(), func(d *device) bool { return !d.gone() }) {
		v := m.groupOn(d, g)
		if v.Status == client.GroupJoined && v.Commits > s.commits && !lists(v, a) {
			s.possible.set(false)
			s.leaving = false
			s.commits = v.Commits
			return
		}
	}
}

func (c *call) groupHandle() client.GroupHandle {
	return c.device.Group(c.group.idIn(c.device.account))
}

func createGroup(ctx context.Context, m *model, c *call) error {
	v, err := c.device.CreateGroup(ctx, client.GroupInfo{Name: &c.name}, forms[c.choice])
	if err != nil {
		return err
	}
	g := &group{name: c.name, id: v.ID, members: map[*account]*membership{}}
	g.created = write{by: c.device, at: time.Now()}
	g.member(c.device.account).admit(time.Now(), nil)
	g.member(c.device.account).certain.set(true)
	m.groups = append(m.groups, g)
	return nil
}

func addMember(ctx context.Context, _ *model, c *call) error {
	c.group.member(c.account).inviter = c.device.account
	from := historyStart(c.number)
	err := c.groupHandle().Add(ctx, c.number, c.account.id)
	c.group.member(c.account).admit(from, err)
	return err
}

// depart runs an operation that ends a membership, and reports whether it is known to have done so.
func (s *membership) depart(operation func() error) (done bool, err error) {
	before := slices.Clone(s.certain)
	s.certain.set(false)
	err = operation()
	if rejected(err) {
		s.certain = before
	} else if err != nil {
		s.unknown = true
	}
	return err == nil && !s.unknown, err
}

func removeMember(ctx context.Context, m *model, c *call) error {
	s := c.group.member(c.account)
	done, err := s.depart(func() error { return c.groupHandle().Remove(ctx, c.account.id) })
	if err == nil {
		s.removed = time.Now()
	}
	if done {
		s.possible.set(false)
		s.leaving = false
		s.commits = m.groupOn(c.device, c.group).Commits
	}
	return err
}

func leaveGroup(ctx context.Context, m *model, c *call) error {
	s := c.group.member(c.device.account)
	before := m.groupOn(c.device, c.group)
	commits := before.Commits
	done, err := s.depart(func() error { return c.groupHandle().Leave(ctx) })
	showsLink := slices.ContainsFunc(before.Links, func(l client.GroupLink) bool { return l.Serial == c.group.linkSerial })
	if err == nil && showsLink && before.Role == client.RoleAdmin && c.group.linkMaker == c.device.account {
		c.group.linkEnded = true
	}
	if !rejected(err) { // a departure that timed out stays queued
		s.left = write{by: c.device, at: time.Now()}
	}
	if done {
		s.leaving = true
		s.commits = max(s.commits, commits)
	}
	return err
}

func publishLink(ctx context.Context, _ *model, c *call) error {
	from := historyStart(c.number)
	link, err := c.groupHandle().CreateLink(ctx, time.Now().Add(linkLifetime), linkUses, c.number)
	if err != nil {
		return err
	}
	c.group.link, c.group.linkSerial, c.group.linkEnded = link.Link, link.Serial, false
	c.group.linkMaker = c.device.account
	c.group.linkFrom = from
	if c.number > 0 {
		c.group.pinPassers = append(c.group.pinPassers, c.device.account)
	}
	return nil
}

// revokeLinks revokes all links that the device shows.
func revokeLinks(ctx context.Context, m *model, c *call) error {
	for _, l := range m.groupOn(c.device, c.group).Links {
		if err := c.groupHandle().RevokeLink(ctx, l.Serial); err != nil {
			return err
		}
		c.group.linkEnded = c.group.linkEnded || l.Serial == c.group.linkSerial
	}
	return nil
}

func joinByLink(ctx context.Context, m *model, c *call) error {
	v, err := c.device.JoinGroup(ctx, c.group.link)
	if c.group.linkEnded && len(m.rollbacks) == 0 { // a restore can undo that until an admin is online
		return err
	}
	c.group.member(c.device.account).admit(c.group.linkFrom, err)
	if err == nil && v.Status == client.GroupJoined {
		c.group.member(c.device.account).joined = write{by: c.device, at: time.Now()}
	}
	return err
}

func acceptInvitation(ctx context.Context, _ *model, c *call) error {
	c.group.member(c.device.account).admitted = time.Now()
	return c.groupHandle().Accept(ctx)
}

// declineInvitation leaves the membership unknown, because a sibling may have accepted meanwhile.
func declineInvitation(ctx context.Context, _ *model, c *call) error {
	if err := c.groupHandle().Decline(ctx); err != nil {
		return err
	}
	s := c.group.member(c.device.account)
	s.certain.set(false)
	s.unknown = true
	return nil
}

func approveMember(ctx context.Context, _ *model, c *call) error {
	return c.groupHandle().Approve(ctx, c.account.id, c.number)
}

func setRole(ctx context.Context, _ *model, c *call) error {
	if client.GroupRole(c.choice) == client.RoleAdmin {
		c.group.member(c.account).promoted = time.Now()
	}
	if client.GroupRole(c.choice) == client.RoleModerator {
		c.group.member(c.account).moderated = true
	}
	if client.GroupRole(c.choice) == client.RoleMember {
		c.group.member(c.account).demoted = time.Now()
	}
	return c.groupHandle().SetRole(ctx, c.account.id, client.GroupRole(c.choice))
}

func rekey(ctx context.Context, _ *model, c *call) error { return c.groupHandle().Rekey(ctx) }

func takeOver(ctx context.Context, _ *model, c *call) error {
	err := c.groupHandle().TakeOver(ctx)
	if !rejected(err) {
		c.group.claimant = c.device
		c.group.member(c.device.account).claimed = true
	}
	return err
}

// announcesTakeOver reports whether msg is one of the texts that the command take-over sends for its user.
func (m *model) announcesTakeOver(msg client.Message) bool {
	for _, g := range m.groups {
		for a, s := range g.members {
			if s.claimed && msg.Automatic && msg.From == a.id && m.nameOf(msg.Conversation) == g.name {
				return true
			}
		}
	}
	return false
}

// noteTakeOver records that a claimant has become the admin. The group then has a new log, and no links.
func (m *model) noteTakeOver(g *group) {
	if g.claimant == nil || g.claimant.Client == nil {
		return
	}
	founded := func(member client.GroupMember) bool {
		return member.Account == g.claimant.account.id && member.Joined == 1
	}
	if v := m.groupOn(g.claimant, g); v.Role != client.RoleAdmin || !slices.ContainsFunc(v.Members, founded) {
		return
	}
	g.member(g.claimant.account).promoted = time.Now()
	g.member(g.claimant.account).succeeds = true
	g.claimant, g.link = nil, ""
	for _, s := range g.members {
		s.commits = 0
	}
}

func clearMailbox(ctx context.Context, _ *model, c *call) error {
	began := time.Now()
	err := c.groupHandle().ClearMailbox(ctx)
	if !rejected(err) {
		c.group.cleared = append(c.group.cleared, span{began, time.Now()})
	}
	return err
}

func renameGroup(ctx context.Context, _ *model, c *call) error {
	c.group.titles = append(c.group.titles, c.text)
	return c.groupHandle().SetInfo(ctx, client.GroupInfo{Name: &c.text})
}
