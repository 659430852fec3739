package devices

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// The device that removes others puts their changes before the user. It stores an audit before the removal, so that the
// next start completes it after a crash.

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
	_, g, _ := c.core.Keys.Summary()
	if err := c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		metaAudit.Set(tx, audit{After: g, Device: id, Phrase: phrase})
		return tx.Err()
	}); err != nil {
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

// finishAudit turns the stored audit into a review, or drops it if its removal failed.
func (c *Manager) finishAudit() error {
	backup, err := c.backups.Status()
	if err != nil {
		return err
	}
	return c.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		a, ok := metaAudit.Lookup(tx)
		if !ok {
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
	select {
	case c.auditing <- struct{}{}:
		defer func() { <-c.auditing }()
		return errors.Join(c.finishAudit(), c.tellOfReview())
	default: // the removal that is under way does it
		return nil
	}
}
