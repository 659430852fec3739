package client

import (
	"context"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/devices"
	"github.com/starling-swarm/starling/client/internal/docsync"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/client/internal/usernames"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// The values of core.MetaRestore: what remains to be stored again after a restore of the cluster. The
// account's generations come first; see core.Core.CheckRestore.
const (
	restoreDone = iota
	restoreGroups
	restoreAll
)

var errGroupsWait = fault.New(fault.Unavailable, "store group changes again",
	"other members have to store earlier changes first")

// storeAgain discards this device's record of what the mailbox holds.
func (c *Client) storeAgain(tx *store.Tx, fx *core.Effects) error {
	core.MetaRestore.Set(tx, restoreAll)
	devices.MetaRecordsUntil.Set(tx, 0)
	docsync.MetaAccess.Set(tx, nil)
	usernames.MetaNames.Set(tx, nil)
	devices.ForgetPublishedDevices(tx)
	fx.Then(c.core.Wake)
	return tx.Err()
}

// repeatDisownedWrites repeats this device's writes if it learns of a removal only after a restore. The other devices disown them.
func (c *Client) repeatDisownedWrites(tx *store.Tx, fx *core.Effects, a *account.Adoption) error {
	if c.core.UndoneRemovals(tx).Find(a.G) == nil {
		return tx.Err()
	}
	c.core.Doubt(tx, fx)
	return c.storeAgain(tx, fx)
}

func hasLostData(tx *store.Tx) bool { return core.MetaRestore.Get(tx) != restoreDone }

// storeLostData stores again what a restored cluster has lost. It does nothing otherwise. Errors:
// errGroupsWait, Unavailable.
func (c *Client) storeLostData(ctx context.Context) error {
	if core.Load(c.core, core.MetaRestore.Get) == restoreDone {
		return nil
	}
	select {
	case c.restoring <- struct{}{}:
		defer func() { <-c.restoring }()
	case <-ctx.Done():
		return ctx.Err()
	}
	stage := core.Load(c.core, core.MetaRestore.Get)
	if stage == restoreDone {
		return nil
	}
	detected := core.Load(c.core, core.MetaRestoredAt.Get)
	if stage == restoreAll {
		if err := c.groups.ReplayAll(ctx); err != nil {
			return err
		}
	}
	next, err := c.replayGroups(ctx)
	if err != nil {
		return err
	}
	if stage == restoreAll {
		for _, step := range []func(context.Context) error{
			c.devices.PublishDayKeys, c.docs.PublishAccess, c.storeVaultWrap, c.docs.StoreAgain,
		} {
			if err := step(ctx); err != nil {
				return err
			}
		}
	}
	err = c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		if stage == restoreAll {
			c.files.Reupload(tx, fx)
			c.out.RecheckAll(tx, fx)
			if err := c.askWhetherBehind(tx, fx); err != nil { // the answer needs the day keys
				return err
			}
		}
		if core.MetaRestoredAt.Get(tx) == detected { // otherwise another loss needs all steps again
			core.MetaRestore.Set(tx, next)
		}
		return tx.Err()
	})
	if err == nil && next != restoreDone {
		return errGroupsWait
	}
	return err
}

// replayGroups replays the group commits in this device's journal, one by one, and returns the next value of core.MetaRestore. The
// nodes take those without a stated loss, and from an account that has left.
func (c *Client) replayGroups(ctx context.Context) (next uint64, err error) {
	var mailboxes []ident.MailboxID
	if err := c.core.View(func(tx *store.Tx) error {
		stranded := c.groups.StrandedMailboxes(tx)
		mailboxes = slices.DeleteFunc(tx.JournalMailboxes(), func(m ident.MailboxID) bool { return slices.Contains(stranded, m) })
		return tx.Err()
	}); err != nil {
		return 0, err
	}
	for _, m := range mailboxes {
		if m == c.core.Mailbox {
			continue
		}
		complete, err := c.core.Replay(ctx, m)
		if err != nil {
			return 0, err
		}
		if !complete && c.core.RecentlyRestored() {
			next = restoreGroups
		}
	}
	return next, nil
}

// storeVaultWrap stores the documents' data key for the recovery phrase.
func (c *Client) storeVaultWrap(ctx context.Context) error {
	_, err := c.core.OwnRequestRetry(ctx, func() (r *envelope.Request, err error) {
		var put envelope.Store
		c.core.Keys.Read(func(s *account.State) { put, err = s.VaultWrap() })
		return &envelope.Request{Ops: []envelope.Op{put}}, err
	})
	return err
}
