package model

import (
	"slices"
)

// This file holds the situations in which the known failures arise.

// concernedGroup returns the group of a finding or of its message, or nil.
func (f finding) concernedGroup() *group {
	if f.message != nil {
		return f.message.to.group
	}
	return f.group
}

// admins returns the accounts that have created g or may have been promoted in it.
func (m *model) admins(g *group) []*account {
	return filter(m.accounts, func(a *account) bool { return a == g.created.by.account || !g.member(a).promoted.IsZero() })
}

// lostAllAdmins applies if a group has several admins, and each has lost a device. Only a sole admin keeps spare keys,
// so it also applies if she has lost those too.
func lostAllAdmins(m *model, f finding) bool {
	admins := filter(m.admins(f.group), func(a *account) bool {
		s := f.group.member(a)
		return !a.isDeleted && s.possible.isOpen() && !s.demoted.After(s.promoted)
	})
	keptDevices := func(a *account) bool { return !slices.ContainsFunc(a.devices, (*device).removed) }
	if len(admins) == 1 {
		return m.lostSpareKeys(admins[0])
	}
	return len(admins) > 1 && !slices.ContainsFunc(admins, keptDevices)
}

// lostSpareKeys reports whether all devices of a were lost before one could store again what a restore had undone.
func (m *model) lostSpareKeys(a *account) bool {
	return slices.ContainsFunc(m.rollbacks, func(r rollback) bool {
		had := filter(a.devices, func(d *device) bool { return d.born.Before(r.lost.until) })
		storedAgain := func(d *device) bool {
			return !d.removed() || d.connected.heldFor(opportunity, r.lost.until).Before(d.removedAt)
		}
		return !r.continued && len(had) > 0 && !slices.ContainsFunc(had, storedAgain)
	})
}

// lostHeir applies if an heir's devices were lost before they could confirm the departure of the deleted admin.
func lostHeir(m *model, f finding) bool {
	for _, a := range m.admins(f.group) {
		deleted := a.deletion.from
		lostKeys := func(heir *account) bool {
			had := filter(heir.devices, func(d *device) bool { return d.born.Before(deleted) && d.removedAt.After(deleted) })
			learned := func(d *device) bool {
				return !d.removed() || d.connected.heldFor(opportunity, deleted).Before(d.removedAt)
			}
			return heir != a && f.group.member(heir).succeeds && len(had) > 0 && !slices.ContainsFunc(had, learned)
		}
		if a.isDeleted && slices.ContainsFunc(m.accounts, lostKeys) {
			return true
		}
	}
	return false
}

// founderOf returns the account that has taken over g, or nil.
func (m *model) founderOf(g *group) *account {
	for _, a := range m.accounts {
		if g != nil && g.member(a).claimed && g.member(a).succeeds {
			return a
		}
	}
	return nil
}

// deletedFounder applies if the new admin deleted her account while all other members were away.
func deletedFounder(m *model, f finding) bool {
	g := f.concernedGroup()
	founder := m.founderOf(g)
	if founder == nil || !founder.isDeleted {
		return false
	}
	alone := span{g.member(founder).promoted, founder.deletion.from}
	for _, a := range m.accounts {
		followed := func(d *device) bool { return d.connected.overlaps(alone) }
		if a != founder && g.member(a).possible.overlaps(alone) && slices.ContainsFunc(a.devices, followed) {
			return false
		}
	}
	return true
}
