package devices

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/docsync"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync/phrase"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

// RootOf returns the root key of a phrase, which must be this account's.
func (c *Manager) RootOf(words string) (*account.Root, error) {
	entropy, err := phrase.Decode(words)
	if err != nil {
		return nil, err
	}
	defer entropy.Wipe()
	root := account.NewRoot(entropy)
	if root.ID() != c.core.Me {
		root.Wipe()
		return nil, fault.New(fault.Denied, "read recovery phrase",
			"the phrase belongs to another account than %s", core.Short(c.core.Me)).Because(reason.OtherPhrase)
	}
	return root, nil
}

// tryExpel makes one attempt.
func (c *Manager) tryExpel(ctx context.Context, root *account.Root, id ident.DeviceID) (err error) {
	var change *account.Change
	var key *account.MailboxKey
	removed, err := c.mayBeRevoked()
	if err != nil {
		return err
	}
	if !slices.Contains(removed, id) {
		removed = append(removed, id)
	}
	lost := c.lostGenerations()
	c.core.Keys.Read(func(s *account.State) {
		change, key, err = s.ExpelAbove(rand.Reader, root, removed, lost, c.core.Net.Now())
	})
	if err != nil {
		return err
	}
	return c.storeRecovery(ctx, root, change, key, removed, true)
}

// noteRecovery records a recovery by this device, and replaces the access key that the excluded devices know.
func (c *Manager) noteRecovery() error {
	if err := c.core.Update(c.docs.RenewAccess); err != nil {
		return err
	}
	return c.core.NoteOwn([]account.Event{{Kind: account.EventRecovered, At: c.core.LastCertAt()}})
}

// storeChange stores and adopts a generation that the phrase signs. Repeating it after a crash is harmless.
func (c *Manager) storeChange(ctx context.Context, change *account.Change, key account.Signer) error {
	if put, ok := change.Request.Ops[0].(envelope.Store); ok {
		c.core.Admit(c.core.Mailbox, &put)
		change.Request.Ops[0] = put
	}
	return c.core.Begin(ctx, change, key)
}

// recoverThis recovers the account for this device after others have revoked it.
func (c *Manager) recoverThis(ctx context.Context, root *account.Root) error {
	err := c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		docsync.MetaUnshared.Set(tx, true)
		return nil
	})
	if err := errors.Join(err, c.auditRecovery()); err != nil {
		return err
	}
	if _, _, revoked := c.core.Keys.Summary(); revoked { // otherwise an interrupted call has done it
		if err := c.recover(ctx, root); err != nil {
			return err
		}
	}
	if err := c.noteRecovery(); err != nil {
		return err
	}
	if err := c.docs.Load(ctx, root); err != nil {
		return err
	}
	if err := c.scheduleAnnouncements(); err != nil {
		return err
	}
	if _, err := c.backups.Unlock(ctx, root); err != nil {
		return err
	}
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		docsync.MetaUnshared.Set(tx, false)
		c.RecordChanges(tx, fx, nil)
		return nil
	})
}

// Revoke implements client.DeviceHandle.Revoke.
func (c *Manager) Revoke(ctx context.Context, id ident.DeviceID) error {
	return c.audited(ctx, id, false, func() error { return c.revoke(ctx, id) })
}

func (c *Manager) revoke(ctx context.Context, id ident.DeviceID) error {
	if err := c.Hooks.SyncAll(ctx); err != nil {
		return err
	}
	err := c.Rotate(ctx, account.Rotation{Remove: []ident.DeviceID{id}}, func(s *account.State) bool {
		_, in := core.FindDevice(s, id)
		return !in
	})
	if errors.Is(err, fault.Limited) {
		return fmt.Errorf("revoke device: %w; if it has filled the account's mailbox, revoke it with the recovery phrase", err)
	}
	if err != nil {
		return err
	}
	return errors.Join(c.publishRemoval(ctx), c.endAccess(ctx))
}

// endAccess gives the nodes the new access key. With the old one, a removed device could fill the inbox like a contact.
func (c *Manager) endAccess(ctx context.Context) error {
	if err := c.docs.PublishAccess(ctx); err != nil {
		return fmt.Errorf("the device is removed, but its access key works until this one is online again: %w", err)
	}
	return nil
}

// Expel implements client.DeviceHandle.Expel.
func (c *Manager) Expel(ctx context.Context, id ident.DeviceID, words string) error {
	root, err := c.RootOf(words)
	if err != nil {
		return err
	}
	defer root.Wipe()
	c.UseKeeper(root)
	defer c.core.NoteActive()
	defer c.core.LoadIdentity()
	defer c.backups.Lend(root)() // the device may be the last that has the key of the backup
	return c.audited(ctx, id, true, func() error {
		if err := c.expel(ctx, root, id); err != nil {
			return err
		}
		return errors.Join(c.reclaim(ctx, root), c.notePhraseEntered(), c.endAccess(ctx))
	})
}

// RecoveryUnfinished implements client.Client.RecoveryUnfinished.
func (c *Manager) RecoveryUnfinished() bool {
	return core.Load(c.core, docsync.MetaUnshared.Get) && !c.core.Keys.ManyDevices()
}

func (c *Manager) expel(ctx context.Context, root *account.Root, id ident.DeviceID) error {
	err := c.Hooks.SyncAll(ctx)
	if _, _, revoked := c.core.Keys.Summary(); revoked || c.RecoveryUnfinished() {
		return c.recoverThis(ctx, root)
	}
	if err != nil && !core.Superseded(err) { // the phrase also outranks an unknown newer authority
		return err
	}
	for attempt := range 8 {
		err := c.tryExpel(ctx, root, id)
		if attempt > 0 && errors.Is(err, fault.NotFound) {
			return nil // another device removed it meanwhile
		}
		if err == nil || !core.Superseded(err) {
			return err
		}
		err = c.core.CatchUpOwn(ctx, 0)
		if _, _, revoked := c.core.Keys.Summary(); revoked {
			return c.recoverThis(ctx, root)
		}
		if err != nil {
			return err
		}
	}
	return fault.New(fault.Unavailable, "change devices", "other devices keep changing the device list: "+
		"try again")
}
