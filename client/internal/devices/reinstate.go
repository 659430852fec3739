package devices

import (
	"context"
	"crypto/rand"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

// reinstate recovers the account with its current devices on a restored cluster, when no device can replay
// the lost generations. The new generation is above those of this device and of the cluster, since
// contacts may know either chain.
func (c *Manager) reinstate(ctx context.Context, root *account.Root, noWait bool) error {
	if !noWait {
		return fault.New(fault.Stale, "restore account", "the cluster has lost this device's keys, so no "+
			"device can approve it: recover the account instead (--no-wait)")
	}
	resp, _, err := c.core.Request(ctx, core.PurposeInbox, &envelope.Request{Mailbox: c.core.Mailbox,
		Ops: []envelope.Op{envelope.Info{}}}, nil)
	if err != nil {
		return err
	}
	doubtful, err := c.mayBeRevoked()
	if err != nil {
		return err
	}
	var change *account.Change
	var key *account.MailboxKey
	c.core.Keys.Read(func(s *account.State) {
		change, key, err = s.ExpelAbove(rand.Reader, root, doubtful, c.generationOfNow(), c.core.Net.Now())
	})
	if err != nil {
		return err
	}
	info := resp.Results[0].Info
	change.Rebase(resp.CertsHead, info != nil && info.Exists)
	if err := c.storeRecovery(ctx, root, change, key, doubtful, false); err != nil {
		return err
	}
	return c.core.Update(scheduleBackupNotice)
}

// Reinstate makes a running device that is behind the account's current one.
func (c *Manager) Reinstate(ctx context.Context, root *account.Root) error {
	return c.reinstate(ctx, root, true)
}

// mayBeRevoked returns the devices that a generation may have removed, if this device knows that it has missed one. The phrase
// must not bring those back. It excepts only those that links on the present cluster connect with this one.
func (c *Manager) mayBeRevoked() (doubtful []ident.DeviceID, err error) {
	err = c.core.View(func(tx *store.Tx) error {
		if c.core.Behind(tx) == nil {
			return tx.Err()
		}
		links := slices.DeleteFunc(tx.DeviceEvents(), func(e store.DeviceEvent) bool {
			return e.Kind != "linked" || e.By == nil || e.At < c.core.ContinuedAt()
		})
		trusted := map[ident.DeviceID]bool{c.core.Keys.Device(): true}
		for range links { // no chain of links is longer
			for _, e := range links {
				if trusted[e.Device] || trusted[*e.By] {
					trusted[e.Device], trusted[*e.By] = true, true
				}
			}
		}
		for _, d := range c.others() {
			if !trusted[d.ID] {
				doubtful = append(doubtful, d.ID)
			}
		}
		return tx.Err()
	})
	return doubtful, err
}

// headOfLostCerts returns the head of a certificate log that was found empty. Errors: NotFound (there is no such
// account), Stale (noWait is not set), Unavailable.
func (c *Manager) headOfLostCerts(ctx context.Context, noWait bool) (envelope.Seq, error) {
	resp, _, err := c.core.Request(ctx, core.PurposeInbox, &envelope.Request{Mailbox: c.core.Mailbox,
		Ops: []envelope.Op{envelope.Info{}}}, nil)
	switch {
	case err != nil && !core.IsGone(err):
		return 0, err
	case err != nil, resp.CertsHead == 0:
		return 0, fault.New(fault.NotFound, "restore account", "cluster %q has no account of this phrase",
			c.core.Cluster.Name).Because(reason.NoAccountOfPhrase)
	case !noWait:
		return 0, fault.New(fault.Stale, "restore account", "the cluster has lost the account's keys: bring one of its "+
			"devices online and try again or, if none is left, recover the account instead (--no-wait)")
	}
	return resp.CertsHead, nil
}
