package core

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A device notices a restore of the cluster by witnesses: the hashes of the last envelope that it read from
// its mailbox and of its last fencing token, which precedes a connection's writes. After each connection it
// asks whether the mailbox still knows them. Nodes remember a hash even after the envelope is deleted.
//
// A backup of a running cluster can hold both witnesses and lack later writes to other mailboxes. Restoring
// it needs the admin key to sign a new signer set, which the device sees in the directory's version.

// RestoreWindow is how long after a restore a device waits for others to store their data again.
const RestoreWindow = 14 * 24 * time.Hour

const restoreNotice = "the cluster has lost recent data, probably because it was restored from a backup: " +
	"this device stores its keys, settings, group changes and undelivered messages again"

var errAwaitsKeys = fault.New(fault.Unavailable, "open mailbox",
	"the cluster does not know this device's keys, probably because it was restored from a backup: "+
		"bring the account's other devices online, or restore the account from its recovery phrase")

// restoreCheck is the state of the check in one process.
type restoreCheck struct {
	due   atomic.Bool
	turn  chan struct{} // held during a check
	woken chan struct{}
}

// witnessSize is the size of an encoded witness: namespace u16 | hash 32 | u64 time until which nodes
// remember the hash.
const witnessSize = 2 + 32 + 8

// NoteWitness records that the own mailbox holds e. key is store.MetaWitnessRead or store.MetaWitnessToken.
// It returns false if e is too short-lived to serve.
func (c *Core) NoteWitness(tx *store.Tx, key string, e *envelope.Envelope) bool {
	until := e.StoredAt.Add(JournalLife)
	if e.Expiry != 0 {
		until = e.Expiry.Add(-minComparedLife)
	}
	if until <= e.StoredAt {
		return false
	}
	hash := envelope.HashOf(c.Mailbox, e.Namespace, e.Key, e.Body)
	w := append(binary.BigEndian.AppendUint16(nil, uint16(e.Namespace)), hash[:]...)
	tx.SetMeta(key, binary.BigEndian.AppendUint64(w, uint64(until)))
	return true
}

// ScheduleRestoreCheck makes a check due. Call it before every new connection: it saves a copy of the
// witnesses, so that mail which arrives before the check does not replace them.
func (c *Core) ScheduleRestoreCheck() {
	if err := c.UpdateLazy(func(tx *store.Tx, _ *Effects) error {
		w := slices.Concat(tx.Meta(store.MetaWitnessRead), tx.Meta(store.MetaWitnessToken))
		if old := tx.Meta(store.MetaUnchecked); len(w) > 0 && len(old) < 8*witnessSize {
			tx.SetMeta(store.MetaUnchecked, append(old, w...))
		}
		return tx.Err()
	}); err != nil {
		c.Log.Debug("witnesses not saved", "error", err)
	}
	c.restore.due.Store(true)
	notify.Wake(c.restore.woken)
}

// RunRestoreChecks runs the checks that are due until ctx ends.
func (c *Core) RunRestoreChecks(ctx context.Context) error {
	for {
		select {
		case <-c.restore.woken:
		case <-ctx.Done():
			return ctx.Err()
		}
		for delay := time.Duration(0); ctx.Err() == nil; {
			err := c.WaitOnline(ctx)
			if err == nil {
				err = c.CheckRestore(ctx)
			}
			if err == nil {
				break
			}
			c.Log.Debug("restore check failed", "error", err)
			delay = min(retry.NextDelay(delay, err), 30*time.Second)
			retry.Sleep(ctx, delay)
		}
	}
}

// OnRestored registers a function for the transaction that follows a restore, once the mailbox accepts this
// device's keys.
func (c *Core) OnRestored(f func(*store.Tx, *Effects) error) {
	c.hooks.restored = append(c.hooks.restored, f)
}

// CheckRestore runs the check if one is due. If the mailbox has lost data, it replays the account's
// generations and calls the functions of OnRestored. Errors: Unavailable, also while the generations cannot
// be replayed.
func (c *Core) CheckRestore(ctx context.Context) error {
	select {
	case c.restore.turn <- struct{}{}:
		defer func() { <-c.restore.turn }()
	case <-ctx.Done():
		return fault.Wrap(fault.Unavailable, "check mailbox", ctx.Err())
	}
	if !c.restore.due.Swap(false) || c.Keys.CheckActive("") != nil {
		return nil
	}
	// The fencing token cannot be renewed before the mailbox accepts this device.
	err := c.checkRestore(context.WithValue(ctx, renewing{}, true))
	if err != nil {
		c.restore.due.Store(true)
	}
	return err
}

func (c *Core) checkRestore(ctx context.Context) error {
	found, err := c.findLoss(ctx)
	if err != nil {
		return err
	}
	if err := c.UpdateLazy(func(tx *store.Tx, fx *Effects) error {
		if found = max(found, c.noteSigners(tx)); len(tx.Meta(store.MetaUnchecked)) > 0 {
			tx.SetMeta(store.MetaUnchecked, nil)
		}
		if found == lostNothing || tx.Number(store.MetaRestoring) != 0 {
			return tx.Err()
		}
		tx.SetNumber(store.MetaRestoring, 1)
		tx.SetNumber(store.MetaRestoredAt, uint64(unixms.Of(fx.Now)))
		if found > lostToken {
			fx.Emit(Event{Kind: EventNotice, Text: restoreNotice})
		}
		return tx.Err()
	}); err != nil || !c.Profile.Restoring() {
		return err
	}
	if found == lostKeys {
		if _, err := c.Replay(ctx, c.Mailbox); err != nil {
			return err
		}
		if found, err = c.findLoss(ctx); err != nil {
			return err
		} else if found == lostKeys {
			return errAwaitsKeys
		}
	}
	// Certificates that were stored again have new sequence numbers, on which writes are conditional.
	if _, err := c.catchUp(ctx, 0); err != nil {
		return err
	}
	return c.Update(func(tx *store.Tx, fx *Effects) error {
		tx.SetNumber(store.MetaRestoring, 0)
		for _, key := range []string{store.MetaWitnessRead, store.MetaWitnessToken, store.MetaUnchecked} {
			tx.SetMeta(key, nil)
		}
		for _, f := range c.hooks.restored {
			if err := f(tx, fx); err != nil {
				return err
			}
		}
		return tx.Err()
	})
}

// noteSigners records the directory's admin-signed set, and returns the loss that a change of it suggests. An
// operator who replaces signers advances it by one, and a restore by directory.RestoreGap or more, unless it
// follows another within minutes.
func (c *Core) noteSigners(tx *store.Tx) loss {
	d := c.Net.Directory()
	if d == nil {
		return lostNothing
	}
	was, now := tx.Number(store.MetaAdminSets), 1+d.Version/directory.VersionsPerSet/directory.AdminSets
	if now > was {
		tx.SetNumber(store.MetaAdminSets, now)
	}
	switch {
	case was == 0 || now <= was:
		return lostNothing
	case now-was < directory.RestoreGap:
		return lostToken
	}
	return lostMail
}

// Restoring reports whether a restore was detected and the mailbox does not accept this device yet.
func (p *Profile) Restoring() (is bool) {
	p.db.View(func(tx *store.Tx) error {
		is = tx.Number(store.MetaRestoring) != 0
		return nil
	})
	return is
}

// RecentlyRestored reports whether a restore was detected within RestoreWindow.
func (c *Core) RecentlyRestored() bool {
	return c.NowMS().Sub(unixms.Time(c.Number(store.MetaRestoredAt))) < RestoreWindow
}

// loss classifies the data that a replica lacks, in increasing order of severity.
type loss int

const (
	lostNothing loss = iota
	// lostToken is no proof of a restore: one node may have acknowledged the token without storing it. The
	// device recovers anyway, but does not alarm the user.
	lostToken
	lostMail
	lostKeys // the mailbox does not exist, or does not know this device's authority
)

// findLoss returns the least loss that any replica reports. The first query is a plain read, so an intact
// mailbox costs no Raft entry.
func (c *Core) findLoss(ctx context.Context) (loss, error) {
	key, err := c.Keys.Authority()
	if err != nil {
		return lostNothing, err
	}
	r, confirmed := c.lossQuery()
	resp, _, err := c.Request(ctx, PurposeInbox, r, key)
	if err != nil && !refuses(err) || err == nil && lossOf(r, resp, confirmed) == lostNothing {
		return lostNothing, err
	}
	// The delete removes nothing, but makes the request a write. A replica that has just started and lags
	// cannot answer it from its own state.
	r.Ops = append(r.Ops, envelope.DeleteBefore{Namespace: envelope.Sync})
	least := lostKeys
	for asked := []ident.NodeID(nil); least > lostNothing; {
		var by ident.NodeID
		resp, by, err = c.Ask(ctx, r, key, asked...)
		switch {
		case len(asked) > 0 && noOtherReplica(by, err), len(asked) > 1 && errors.Is(err, fault.Unavailable):
			return least, nil
		case errors.Is(err, fault.NotFound) && !noOtherReplica(by, err):
		case err != nil:
			return lostNothing, fault.Wrap(fault.Unavailable, "check mailbox", err)
		default:
			least = min(least, lossOf(r, resp, confirmed))
		}
		asked = append(asked, by)
	}
	return least, nil
}

// lossQuery returns the request that lossOf evaluates, and the cursor that two replicas have confirmed.
func (c *Core) lossQuery() (r *envelope.Request, confirmed envelope.Seq) {
	r = &envelope.Request{Mailbox: c.Mailbox, Mode: envelope.Each, Ops: []envelope.Op{envelope.Info{}}}
	c.View(func(tx *store.Tx) error {
		tail, _ := UnconfirmedOf(tx)
		confirmed = tail.From
		for w := range slices.Chunk(tx.Meta(store.MetaUnchecked), witnessSize) {
			if len(w) == witnessSize && c.NowMS() < unixms.Time(binary.BigEndian.Uint64(w[34:])) {
				r.Ops = append(r.Ops, envelope.Has{Namespace: envelope.Namespace(binary.BigEndian.Uint16(w)),
					Hash: envelope.Hash(w[2:34])})
			}
		}
		return nil
	})
	return r, confirmed
}

func lossOf(r *envelope.Request, resp *envelope.Response, confirmed envelope.Seq) (found loss) {
	info := resp.Results[0].Info
	if err := resp.Results[0].Err; err != nil && err.Kind == fault.NotFound {
		return lostKeys
	} else if info == nil {
		return lostNothing
	}
	// Only the current authority learns NextSeq. The delete distinguishes a superseded key from an unknown
	// one.
	last := resp.Results[len(resp.Results)-1].Err
	switch {
	case info.NextSeq == 0 && (last == nil || last.Kind != fault.Stale):
		return lostKeys
	case info.NextSeq != 0 && info.NextSeq <= confirmed:
		return lostMail
	}
	// A crowded inbox evicts strangers' messages and forgets their hashes.
	crowded := info.NextSeq == 0 || info.Count >= 200 || info.Bytes >= 512<<10 || info.Filled >= 50
	for i, op := range r.Ops {
		switch has, ok := op.(envelope.Has); {
		case !ok, resp.Results[i].Existed, has.Namespace == envelope.Inbox && crowded:
		case has.Namespace == envelope.Vault:
			found = max(found, lostToken)
		default:
			found = lostMail
		}
	}
	return found
}
