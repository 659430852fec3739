package model

import (
	"slices"
	"strings"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
)

// This file holds the excuses that count only if the user was told. Their information has no holder left.

// wasTold reports whether d has shown a notice that contains a text.
func (m *model) wasTold(d *device, text string) bool {
	return slices.ContainsFunc(m.journal.noticesOf(d), func(notice string) bool { return strings.Contains(notice, text) })
}

// restoredDeletionLimit returns the limit by which d may show x from a backup, although it was deleted for everyone since.
func (m *model) restoredDeletionLimit(x *message, d *device) limit {
	if m.wasTold(d.root(), "deleted since then may be shown again") && !m.canRepeatDeletion(x, d.account) {
		return limitLostDevices
	}
	return noLimit
}

// canRepeatDeletion reports whether the author of x or an admin can repeat its deletion for a recovered account.
func (m *model) canRepeatDeletion(x *message, reader *account) bool {
	author, g := x.from.account, x.to.group
	if g == nil {
		return !author.isDeleted
	}
	contacts := author.trusts[reader] && reader.trusts[author]
	if !author.isDeleted && (contacts || g.member(author).certain.isOpen()) {
		return true
	}
	for _, w := range x.changes {
		witnessed := func(a *account) bool {
			saw := func(d *device) bool {
				keeps := !d.removed() || g.member(a).promoted.Before(w.at)
				return keeps && d.root().born.Before(w.at) && d.online.heldFor(opportunity, w.at).Before(never)
			}
			return a != author && a != reader && !a.isDeleted && slices.ContainsFunc(a.devices, saw)
		}
		if w.key == fieldDeleted && slices.ContainsFunc(m.admins(g), witnessed) {
			return true
		}
	}
	return false
}

// behindLimit returns the limit by which x stays queued: its recipient has come to a continued cluster only with devices that are
// behind, and has abandoned them without applying a remedy.
func (o *oracle) behindLimit(x *message) limit {
	a := x.to.account
	if a == nil || !a.recoveredAt.Before(o.continuedAt()) {
		return noLimit
	}
	came := filter(a.devices, func(d *device) bool { return !d.removed() && d.lastUse().After(o.continuedAt()) })
	usable := func(d *device) bool { return !d.abandoned() || !o.wasTold(d, reason.TextKeysBehind) }
	explains := func(d *device) bool {
		if !o.views[d].readable(x) {
			return false
		}
		r := fault.ReasonOf(o.views[d].messages[x].cause)
		return r != nil && r.ID == reason.RecipientAway
	}
	if len(came) > 0 && !slices.ContainsFunc(came, usable) && slices.ContainsFunc(o.devicesOf(x.from.account), explains) {
		return limitAbsence
	}
	return noLimit
}
