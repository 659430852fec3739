package core

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A device notices a restore of the cluster by landmarks: the hashes of the last envelope that it read from
// its mailbox and of its last fencing token, which precedes a connection's writes. After each connection it
// asks whether the mailbox still knows them. Nodes remember a hash even after the envelope is deleted.
//
// A backup of a running cluster can hold both landmarks and lack later writes to other mailboxes. The signed
// directory therefore states when such a backup was restored. It also counts the losses to damaged disks, which
// can hit any envelope. Those undo no change of keys, so they postpone none.

// RestoreWindow is how long after a restore a device waits for others to store their data again.
const RestoreWindow = 14 * 24 * time.Hour

const restoreNotice = "the cluster has lost recent data, probably because it was restored from a backup: " +
	"this device stores its keys, settings, group changes and undelivered messages again"

const damageNotice = "the cluster has lost data to a damaged disk: this device stores again what is missing of its own"

var errAwaitsKeys = fault.New(fault.Unavailable, "open mailbox",
	"the cluster does not know this device's keys, probably because it was restored from a backup: "+
		"bring the account's other devices online, or restore the account from its recovery phrase")

var errKeysLost = fault.New(fault.Unavailable, "open mailbox",
	"the cluster has lost the account's keys, and this device cannot store them again: bring the account's other "+
		`devices online; if that does not help, run "sessionctl restore --no-wait" with the recovery phrase on the `+
		"device that was used last, which keeps the history").
	Because(reason.KeysLost)

var errForked = fault.New(fault.Unavailable, "open mailbox",
	"the cluster was restored from a backup, and another device has changed the account's keys without knowing "+
		`this device's: run "sessionctl restore --no-wait" here with the recovery phrase, which keeps the history`).
	Because(reason.KeysForked)

// The values of metaRestoring.
const (
	restoringKeys   = 1 // the mailbox may not know this device's keys
	restoringForked = 2 // it has a conflicting generation instead
	restoringStuck  = 3 // it lacks generations that are not in this device's journal
)

// restoreCheck is the state of the check in one process.
type restoreCheck struct {
	due       atomic.Bool
	scheduled atomic.Uint64 // counts the calls of ScheduleRestoreCheck
	saving    sync.Mutex    // held until the landmarks of a counted call are readable
	losses    atomic.Uint32 // the directory's count when noteLosses last ran
	turn      chan struct{} // held during a check
}

// landmarkSize is the size of an encoded landmark: namespace u16 | hash 32 | u64 time until which nodes
// remember the hash.
const landmarkSize = 2 + 32 + 8

// NoteLandmark records that the own mailbox holds e. key is MetaLandmarkRead or metaLandmarkToken.
// It returns false if e is too short-lived to serve.
func (c *Core) NoteLandmark(tx *store.Tx, key store.BytesKey, e *envelope.Envelope) bool {
	until := e.StoredAt.Add(JournalLife)
	if e.Expiry != 0 {
		until = e.Expiry.Add(-minComparedLife)
	}
	if until <= e.StoredAt {
		return false
	}
	hash := envelope.HashOf(c.Mailbox, e.Namespace, e.Key, e.Body)
	w := append(binary.BigEndian.AppendUint16(nil, uint16(e.Namespace)), hash[:]...)
	key.Set(tx, binary.BigEndian.AppendUint64(w, uint64(until)))
	return true
}

// ScheduleRestoreCheck makes a check due. Call it when a connection ends, and again before the next delivers mail: it saves a
// copy of the landmarks, so that mail which arrives before the check does not replace them.
func (c *Core) ScheduleRestoreCheck() {
	c.restore.saving.Lock()
	defer c.restore.saving.Unlock()
	if err := c.UpdateLazy(func(tx *store.Tx, _ *Effects) error {
		c.restore.scheduled.Add(1)
		saveLandmarks(tx)
		return tx.Err()
	}); err != nil {
		c.Log.Debug("landmarks not saved", "error", err)
	}
	c.restore.due.Store(true)
}

// maxUnchecked bounds the landmarks that await a check.
const maxUnchecked = 10

// saveLandmarks adds the current landmarks to those that await a check. If there are too many, it keeps the oldest,
// which show an earlier restore, and the current ones, which show the next.
func saveLandmarks(tx *store.Tx) {
	current := slices.Concat(MetaLandmarkRead.Get(tx), metaLandmarkToken.Get(tx))
	saved := metaUnchecked.Get(tx)
	if bytes.HasSuffix(saved, current) {
		return
	}
	keep := min(len(saved), maxUnchecked*landmarkSize-len(current))
	metaUnchecked.Set(tx, slices.Concat(saved[:keep], current))
}

// RestoreCheckDue reports whether CheckRestore has work.
func (c *Core) RestoreCheckDue(*store.Tx) bool {
	c.noteLosses()
	return c.restore.due.Load()
}

// DirectoryFetched returns a channel that is closed when the directory may have changed, or nil if the network does
// not report that.
func (c *Core) DirectoryFetched() <-chan struct{} {
	if n, ok := c.Net.(interface{ Fetched() <-chan struct{} }); ok {
		return n.Fetched()
	}
	return nil
}

// noteLosses makes a check due if the directory's count of losses has changed.
func (c *Core) noteLosses() {
	d := c.Net.Directory()
	if d == nil {
		return
	}
	losses := uint32(d.Params.Losses())
	if c.restore.losses.Swap(losses) != losses {
		c.restore.due.Store(true)
	}
}

// CheckRestore runs the check if one is due. If the mailbox has lost data, it replays the account's
// generations and runs Hooks.Restored. Errors: Unavailable, also while the generations cannot
// be replayed.
func (c *Core) CheckRestore(ctx context.Context) error {
	select {
	case c.restore.turn <- struct{}{}:
		defer func() { <-c.restore.turn }()
	case <-ctx.Done():
		return fault.Wrap(fault.Unavailable, "check mailbox", ctx.Err())
	}
	c.noteLosses()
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
	c.restore.saving.Lock()
	scheduled := c.restore.scheduled.Load()
	c.restore.saving.Unlock()
	found, err := c.findLoss(ctx)
	if err != nil {
		return err
	}
	if err := c.UpdateLazy(func(tx *store.Tx, fx *Effects) error {
		damaged := c.noteDamage(tx)
		stated := c.noteDirectory(tx)
		notice := Event{Kind: EventNotice, Text: restoreNotice, Reason: reason.Of(reason.ClusterRestored)}
		if damaged && stated != lostMail {
			notice = Event{Kind: EventNotice, Text: damageNotice, Reason: reason.Of(reason.ClusterDamaged)}
			if found != lostKeys { // otherwise keys were undone too, and new ones have to wait
				stated = lostMail
			}
		}
		found = max(found, stated)
		// If a connection has ended meanwhile, the answer covers neither its landmarks nor what became of the cluster.
		if c.restore.scheduled.Load() == scheduled && len(metaUnchecked.Get(tx)) > 0 {
			metaUnchecked.Set(tx, nil)
		}
		if found == lostNothing || metaRestoring.Get(tx) != 0 {
			return tx.Err()
		}
		metaRestoring.Set(tx, restoringKeys)
		MetaRestoredAt.Set(tx, unixms.Of(fx.Now))
		if found > lostToken && stated != lostMail {
			metaRestoreTime.Set(tx, unixms.Of(fx.Now))
		}
		if found > lostToken && !c.expectsLoss() {
			fx.Emit(notice)
		}
		return tx.Err()
	}); err != nil || !c.Restoring() {
		return err
	}
	if found == lostKeys {
		if err := c.replayAccount(ctx); err != nil {
			return err
		}
		// Another device may have created the mailbox again from a later recover, without this device's generation.
		if _, err := c.catchUp(ctx, 0); err != nil {
			return err
		}
		if found, err = c.findLoss(ctx); err != nil {
			return err
		} else if found == lostKeys {
			return c.explainLostKeys(ctx)
		}
	} else if err := c.repairKeys(ctx); err != nil {
		return err
	}
	// Certificates that were stored again have new sequence numbers, on which writes are conditional.
	if _, err := c.catchUp(ctx, 0); err != nil {
		return err
	}
	return c.Update(func(tx *store.Tx, fx *Effects) error {
		if KeysLost(tx) {
			fx.Emit(Event{Kind: EventAccount, Text: "devices"})
		}
		metaRestoring.Set(tx, 0)
		for _, key := range []store.BytesKey{MetaLandmarkRead, metaLandmarkToken, metaUnchecked} {
			key.Set(tx, nil)
		}
		for _, f := range c.Hooks.Restored {
			if err := f(tx, fx); err != nil {
				return err
			}
		}
		return tx.Err()
	})
}

// explainLostKeys returns why the account's generations cannot be replayed. It tells the user each reason once.
func (c *Core) explainLostKeys(ctx context.Context) error {
	if Load(c, metaRestoring.Get) == restoringForked {
		return errForked
	}
	certs, err := c.ReadCerts(ctx, 0, 0)
	if err != nil {
		return err
	}
	state, why := uint64(restoringStuck), errKeysLost
	if theirs, err := account.ChainOfLog(c.Me, account.OpenCerts(c.Me, certs)); err == nil {
		c.Keys.Read(func(s *account.State) {
			if own, ok := s.Chain(); ok && own.ForksFrom(theirs) {
				state, why = restoringForked, errForked
			}
		})
	}
	if Load(c, metaRestoring.Get) == state {
		return why
	}
	return errors.Join(why, c.Update(func(tx *store.Tx, fx *Effects) error {
		metaRestoring.Set(tx, state)
		fx.Emit(Event{Kind: EventNotice, Text: why.Detail, Reason: why.Reason})
		return tx.Err()
	}))
}

// KeysLost reports whether the mailbox does not accept this device, and its journal has not changed that.
func KeysLost(tx *store.Tx) bool { return metaRestoring.Get(tx) > restoringKeys }

// noteDamage records the directory's count of losses, and reports whether it has risen since an earlier connection.
// A restore can lower it. Call it before noteDirectory.
func (c *Core) noteDamage(tx *store.Tx) bool {
	d := c.Net.Directory()
	if d == nil || uint64(d.Params.Losses()) == metaLosses.Get(tx) {
		return false
	}
	was, now := metaLosses.Get(tx), uint64(d.Params.Losses())
	metaLosses.Set(tx, now)
	metaDamageTime.Set(tx, c.NowMS())
	risen := (now-was)%directory.LossesModulus < directory.LossesModulus/2
	return risen && metaAdminSets.Get(tx) != 0
}

// noteDirectory records the restore that the directory states, and returns the loss that it implies if this
// device has not seen it before. The admin key also replaces the signers after the loss of machines, and in the
// restores of releases that do not state them.
func (c *Core) noteDirectory(tx *store.Tx) loss {
	d := c.Net.Directory()
	if d == nil {
		return lostNothing
	}
	restored := d.Params.RestoredAt()
	fresh := restored > metaRestoreTime.Get(tx)
	if fresh {
		metaRestoreTime.Set(tx, restored)
	}
	was, now := metaAdminSets.Get(tx), 1+d.AdminSet()
	if now <= was {
		return lostNothing
	}
	metaAdminSets.Set(tx, now)
	switch {
	case was == 0: // this device's first connection
		return lostNothing
	case fresh:
		return lostMail
	}
	return lostToken
}

// Restoring reports whether a restore was detected and the mailbox does not accept this device yet.
func (c *Core) Restoring() bool { return Restoring(c.cfg.Store) }

// Restoring is Core.Restoring for a store that has no Core yet.
func Restoring(db *store.DB) (is bool) {
	db.View(func(tx *store.Tx) error {
		is = metaRestoring.Get(tx) != 0
		return nil
	})
	return is
}

// RecentlyRestored reports whether a restore was detected within RestoreWindow.
func (c *Core) RecentlyRestored() bool {
	return c.NowMS().Sub(Load(c, MetaRestoredAt.Get)) < RestoreWindow
}
