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

// lostAdminInRestore applies if an admin's devices ended after a backup, before they could repair the restored group.
func lostAdminInRestore(m *model, f finding) bool {
	g := f.concernedGroup()
	if g == nil {
		return false
	}
	for _, r := range m.rollbacks {
		for _, a := range m.admins(g) {
			hadKeys := func(d *device) bool { return d.root().born.Before(r.lost.from) && d.removedAt.After(r.lost.from) }
			canRepair := func(d *device) bool { return !d.removed() || d.online.heldFor(opportunity, r.lost.until).Before(never) }
			if devices := filter(a.devices, hadKeys); len(devices) > 0 && !slices.ContainsFunc(devices, canRepair) {
				return true
			}
		}
	}
	return false
}

// restoreWindow is how long the members of a restored group wait for its lost changes.
const restoreWindow = 14 * day

// writtenBeforeLateRepair applies to a group message from the first minutes of an admin who returns after restoreWindow.
func writtenBeforeLateRepair(m *model, f finding) bool {
	x := f.message
	if x.to.group == nil || !slices.Contains(m.admins(x.to.group), x.from.account) || !m.rebased() {
		return false
	}
	return slices.ContainsFunc(m.rollbacks, func(r rollback) bool {
		back := x.from.online.heldFor(opportunity, r.lost.until)
		return back.Sub(r.lost.until) > restoreWindow && x.queued.Sub(back) < replayTime
	})
}

// keptByLimitedProfile applies to a deleted message on a profile that had it, and was linked again without history.
func keptByLimitedProfile(m *model, f finding) bool {
	d, x := f.device, f.message
	return d.formerly != nil && x.queued.Before(d.floor()) && len(x.deletions) > 0 &&
		m.journal.everShown(x, []*device{d.formerly})
}

// writtenBeforeAdminsRecovery applies to a group message whose key all other admins lost in a recovery, before the member
// who lacks it was known to be back.
func writtenBeforeAdminsRecovery(m *model, f finding) bool {
	x, g := f.message, f.message.to.group
	back := g.member(f.device.account).certain.heldFor(0, x.queued)
	lostKeys := func(d *device) bool { return d.parent == nil && d.born.After(x.queued) && !d.born.After(back) }
	others := filter(m.admins(g), func(a *account) bool { return a != f.device.account })
	keptKeys := func(a *account) bool { return !slices.ContainsFunc(a.devices, lostKeys) }
	return len(others) > 0 && !slices.ContainsFunc(others, keptKeys)
}
