package devices

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/docsync"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// The device that removes others puts their changes before the user. It stores an audit before the removal, and
// keeps it until the outcome is known.

// A Review has the leftovers that the user has not dismissed.
type Review struct {
	At        unixms.Time `json:"at"` // of the last removal; 0: there is nothing to review
	Leftovers []Leftover  `json:"leftovers"`
	Doubts    []doubt     `json:"doubts,omitempty"`

	Untold   bool `json:"untold"`   // its notices are due
	Recovery bool `json:"recovery"` // they include the state of the backup
}

// LoadReview returns the open review. A damaged one is empty.
func LoadReview(tx *store.Tx) Review { return metaReview.Get(tx) }

// DismissReview ends the open review, except for the changes that wait for an answer.
func DismissReview(tx *store.Tx, fx *core.Effects) error {
	metaReview.Set(tx, Review{Doubts: LoadReview(tx).Doubts})
	fx.Emit(core.Event{Kind: core.EventAccount, Text: "devices"})
	return tx.Err()
}

// Auditing reports whether a removal is under way, so that the documents may have changes that are about to be undone.
func (c *Manager) Auditing() bool { return len(c.auditing) > 0 }

// audited runs the removal of a device, and then reviews what it left behind.
func (c *Manager) audited(ctx context.Context, id ident.DeviceID, phrase bool, remove func() error) error {
	select {
	case c.auditing <- struct{}{}:
		defer func() { <-c.auditing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if err := c.beginAudit(ctx, id, phrase); err != nil {
		return err
	}
	err := remove()
	if err == nil {
		c.backups.Share(ctx)
	}
	if reviewErr := errors.Join(c.finishAudit(), c.tellOfReview()); err == nil {
		return reviewErr
	}
	return err
}

// beginAudit stores the audit of a removal, after finishing that of an interrupted one.
func (c *Manager) beginAudit(ctx context.Context, id ident.DeviceID, phrase bool) error {
	if core.Load(c.core, metaAudit.Get).After != 0 {
		c.core.TryCatchUpOwn(ctx)
		if err := c.finishAudit(); err != nil {
			return err
		}
	}
	_, g, _ := c.core.Keys.Summary()
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		if metaAudit.Get(tx).Before == nil { // otherwise that of a recovery continues
			metaAudit.Set(tx, audit{After: g, Device: id, Phrase: phrase})
		}
		return tx.Err()
	})
}

// awaitsRemoval reports whether the removal of an audit may yet succeed: the nodes may have its generation, or the user may
// repeat a recovery that has not loaded the documents.
func (c *Manager) awaitsRemoval(tx *store.Tx, a audit) bool {
	if a.Before != nil {
		return docsync.MetaUnshared.Get(tx)
	}
	_, _, revoked := c.core.Keys.Summary()
	return !revoked && a.Device != c.core.Keys.Device() && c.inAccount(a.Device)
}

// dropFailedAudit drops the audit of an interrupted removal if another generation has taken its place.
func (c *Manager) dropFailedAudit(tx *store.Tx, by *account.Adoption) {
	a, ok := metaAudit.Lookup(tx)
	if !ok || a.Before != nil || c.Auditing() {
		return
	}
	removedByOther := by.By != c.core.Keys.Device() && slices.Contains(by.Removed, a.Device)
	if removedByOther || c.inAccount(a.Device) {
		metaAudit.Drop(tx)
	}
}

// dropAudit drops the audit that a profile stored before it was linked as a new device.
func dropAudit(tx *store.Tx, _ *core.Effects) error {
	metaAudit.Drop(tx)
	return tx.Err()
}

// auditRecovery records the documents before a recovery loads what was written without this profile.
func (c *Manager) auditRecovery() error {
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		a := metaAudit.Get(tx)
		if a.Before != nil {
			return nil // an interrupted attempt may have loaded some already
		}
		a = audit{Device: a.Device, Self: core.LastWriter(tx), Phrase: true, Ask: !a.Phrase, Before: c.watchedValues(tx)}
		metaAudit.Set(tx, a)
		return tx.Err()
	})
}

// finishAudit turns the stored audit into a review, or drops it if its removal failed. It keeps one whose outcome is open.
func (c *Manager) finishAudit() error {
	backup, err := c.backups.Status()
	if err != nil {
		return err
	}
	return c.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		a, ok := metaAudit.Lookup(tx)
		if !ok || c.awaitsRemoval(tx, a) {
			return tx.Err()
		}
		metaAudit.Drop(tx)
		if _, g, revoked := c.core.Keys.Summary(); revoked || g <= a.After {
			return tx.Err()
		}
		now := unixms.Of(fx.Now)
		r := LoadReview(tx)
		r.At, r.Untold, r.Recovery = now, true, a.Phrase
		if err := c.findLeftovers(tx, fx, &a, &r); err != nil {
			return err
		}
		// A recovery has a notice of its own for this.
		if !a.Phrase && backup.On && !backup.Paused && !backup.Own && now.Sub(backup.Switched) < suspectFor {
			r.Leftovers = append(r.Leftovers, Leftover{Kind: LeftBackup})
		}
		fx.Emit(core.Event{Kind: core.EventAccount, Text: "devices"})
		metaReview.Set(tx, r)
		return tx.Err()
	})
}

// scheduleBackupNotice is for a recovery that removes no device.
func scheduleBackupNotice(tx *store.Tx, _ *core.Effects) error {
	r := LoadReview(tx)
	r.Untold, r.Recovery = true, true
	metaReview.Set(tx, r)
	return tx.Err()
}

// tellOfReview emits the notices of a new review.
func (c *Manager) tellOfReview() error {
	backup, err := c.backups.Status()
	if err != nil {
		return err
	}
	return c.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		r := LoadReview(tx)
		if !r.Untold {
			return tx.Err()
		}
		if r.Recovery {
			fx.Emit(backup.Notice())
		}
		var kinds []string
		for _, l := range r.Leftovers {
			if !slices.Contains(kinds, l.Kind) {
				kinds = append(kinds, l.Kind)
			}
		}
		if len(kinds) > 0 {
			fx.Emit(core.Event{Kind: core.EventNotice, Reason: reason.Of(reason.Leftovers),
				Text: "a former device has changed the account (" + strings.Join(kinds, ", ") + "): review that in the list of devices"})
		}
		r.Untold = false
		metaReview.Set(tx, r)
		return tx.Err()
	})
}

// ReportRecovery emits the notices of a recovery or removal from before the client ran, and completes an interrupted audit.
func (c *Manager) ReportRecovery() error {
	if err := c.histories.EmitRecovered(); err != nil {
		return err
	}
	return c.finishIdleAudit()
}

// finishIdleAudit finishes the stored audit and tells the user, unless a removal is under way.
func (c *Manager) finishIdleAudit() error {
	select {
	case c.auditing <- struct{}{}:
		defer func() { <-c.auditing }()
		return errors.Join(c.finishAudit(), c.tellOfReview())
	default: // the removal that is under way does it
		return nil
	}
}
