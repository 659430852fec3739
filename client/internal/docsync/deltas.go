package docsync

import (
	"context"
	"crypto/rand"
	"encoding/hex"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/unixms"
)

// SetName sets the account's name.
func (c *Syncer) SetName(tx *store.Tx, name string, now unixms.Time) error {
	if err := c.core.Docs(tx).Set(now, devicesync.ProfileName, "", devicesync.Text(name)); err != nil {
		return err
	}
	c.NoteProfile(tx)
	return c.core.SaveDocuments(tx)
}

// NoteProfile records when the account's name or picture last changed. All devices get the same time, so that
// contacts keep the newest profile whichever device sends it.
func (c *Syncer) NoteProfile(tx *store.Tx) {
	people.MetaProfileChanged.Set(tx, max(c.core.Docs(tx).ChangedAt(devicesync.ProfileName, ""),
		c.core.Docs(tx).ChangedAt(devicesync.ProfilePicture, ""),
		c.core.Docs(tx).ChangedAt(devicesync.ProfileUsername, "")))
}

// Push stores one delta of local changes and reports whether there were any. Entries stay dirty until the
// store is acknowledged; storing a delta twice is harmless.
func (c *Syncer) Push(ctx context.Context) (pushed bool, err error) {
	dirty, err := c.countDirty()
	if err != nil || dirty == 0 {
		return false, err
	}
	ctx, stop := stall.WithTimeout(ctx, core.DeliveryTimeout)
	defer stop()
	delta, err := c.nextDelta(ctx)
	if err != nil || delta == nil {
		return false, err
	}
	var body []byte
	resp, err := c.core.OwnRequestRetry(ctx, func() (*envelope.Request, error) {
		var err error
		c.core.Keys.Read(func(s *account.State) { body, err = s.SealDocument(rand.Reader, delta) })
		return &envelope.Request{Ops: []envelope.Op{envelope.Store{Namespace: envelope.Sync, Body: body}}},
			err
	})
	if err != nil {
		return false, err
	}
	err = c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		if err := c.core.Docs(tx).Acked(delta, resp.Clock); err != nil {
			return err
		}
		tx.AddDelta(c.deltaOf(resp.Results[0].Seq, body, resp.Clock))
		if c.manyDeltas(tx) {
			c.core.Wake()
		}
		return c.core.SaveDocuments(tx)
	})
	c.out.Removed.Fire()
	if err == nil {
		retry.Sleep(ctx, c.core.Tunables.Coalesce)
	}
	return true, err
}

// nextDelta returns the delta to store, or nil. It waits for the cluster, whose time corrects that of the changes.
func (c *Syncer) nextDelta(ctx context.Context) (delta []byte, err error) {
	if err := c.core.EnsureExclusive(ctx); err != nil {
		return nil, err
	}
	if err := c.core.ConfirmTime(ctx); err != nil {
		return nil, err
	}
	err = c.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		if err := c.convs.CorrectDocuments(tx, fx); err != nil {
			return err
		}
		delta = c.core.Docs(tx).Delta()
		return nil
	})
	return delta, err
}

func (c *Syncer) countDirty() (dirty int, err error) {
	err = c.core.View(func(tx *store.Tx) error {
		dirty = c.core.Docs(tx).Dirty()
		return nil
	})
	return dirty, err
}

// Flush returns once every change of the documents is stored.
func (c *Syncer) Flush(ctx context.Context) error {
	c.core.Kick(c.core.Me)
	for {
		gone := c.out.Removed.Watch()
		dirty, err := c.countDirty()
		if err != nil || dirty == 0 {
			return err
		}
		select {
		case <-gone:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (c *Syncer) deltaOf(seq envelope.Seq, body []byte, storedAt unixms.Time) store.Delta {
	return store.Delta{Seq: seq, StoredAt: storedAt, Hash: envelope.HashOf(c.core.Mailbox, envelope.Sync,
		[envelope.KeySize]byte{}, body), Size: len(body)}
}

// ApplyDelta applies another device's changes.
func (c *Syncer) ApplyDelta(tx *store.Tx, fx *core.Effects, delta []byte, e envelope.Envelope) error {
	touched, err := c.core.Docs(tx).MergeDelta(delta, e.StoredAt)
	if err != nil {
		c.core.Log.Debug("delta dropped", "error", err)
		return nil // malformed for every device, so there is nothing to retry
	}
	tx.AddDelta(c.deltaOf(e.Seq, e.Body, e.StoredAt))
	return c.ApplyMerged(tx, fx, touched)
}

// ApplyMerged saves the result of a merge and updates the rows that depend on it.
func (c *Syncer) ApplyMerged(tx *store.Tx, fx *core.Effects, touched []devicesync.Touched) error {
	for _, t := range touched {
		MetaMerged.For(t.Doc.String()).Set(tx, unixms.Of(fx.Now))
		switch {
		case t.Doc == devicesync.Profile:
			c.NoteProfile(tx)
			fx.Emit(core.Event{Kind: core.EventAccount, Text: t.Doc.String()})
		case t.Doc == devicesync.Scheduled:
			fx.Then(c.core.Wake)
		case t.Doc == devicesync.Settings, t.Doc == devicesync.Names:
			fx.Emit(core.Event{Kind: core.EventAccount, Text: t.Doc.String()})
		case t.Doc == devicesync.Conversations && len(t.Subject) == len(ident.AccountID{}):
			c.convs.ConversationMerged(tx, fx, hex.EncodeToString([]byte(t.Subject)))
		case t.Doc == devicesync.Groups && len(t.Subject) == len(ident.GroupID{}):
			c.groups.Merged(tx, fx, ident.GroupID([]byte(t.Subject)))
		case t.Doc == devicesync.Contacts && len(t.Subject) == len(ident.AccountID{}):
			id := ident.AccountID([]byte(t.Subject))
			p, err := c.people.Get(tx, id)
			if err != nil {
				continue // no account can have that ID
			}
			if t.Removed {
				if err := c.afterRemoval(tx, &p, unixms.Of(fx.Now)); err != nil {
					return err
				}
			}
			if approved := c.core.IsTrue(tx, devicesync.ContactApproved, t.Subject); approved != p.Approved {
				p.Approved = approved
				c.people.Save(tx, p)
				fx.Then(c.in.Verify)
			}
			if err := c.people.LearnSharedMark(tx, fx, id); err != nil {
				return err
			}
			if c.people.Blocked(tx, id) {
				fx.Kick(id) // fails the deliveries that are queued for them
			}
			if b := c.people.Block(tx, id); b.Cuts() && tx.ForgetSince(id, b.From, b.Until) > 0 {
				c.convs.ConversationChanged(fx, id.String())
			}
			if err := c.groups.DropBlocked(tx, fx, id); err != nil {
				return err
			}
			fx.Emit(core.Event{Kind: core.EventContact, Contact: &id})
		}
	}
	return c.core.SaveDocuments(tx)
}
