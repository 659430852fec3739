package usernames

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Own names are checked at random times, so that nodes cannot tell the check from a stranger's lookup.
const (
	checkMin, checkMax = 2 * time.Hour, 10 * time.Hour
	// overdue is when a device that never runs for long checks as soon as it connects.
	overdue = 24 * time.Hour
)

// DeferCheck postpones the regular checks of names by a random time. Call it at each connection, whose requests to the
// account's mailbox they must not accompany.
func (n *Names) DeferCheck() {
	n.checkFrom.Store(int64(n.core.NowMS().Add(retry.Jitter(10*time.Minute, time.Hour))))
}

// OwnChanged reports whether the records of own names lack a change of their state, or have keys that a removed device knows.
func (n *Names) OwnChanged(tx *store.Tx) bool {
	all := n.holdings(tx)
	return len(all) > 0 && !bytes.Equal(MetaNames.Get(tx), n.fingerprint(all))
}

// CheckDue returns the time of the next regular check of own names.
func (n *Names) CheckDue(tx *store.Tx) (unixms.Time, bool) {
	if len(n.holdings(tx)) == 0 {
		return 0, false
	}
	return n.awayFromConnection(metaNamesDue.Get(tx)), true
}

// awayFromConnection postpones the time of a regular check as DeferCheck says, until it is overdue.
func (n *Names) awayFromConnection(regular unixms.Time) unixms.Time {
	from := unixms.Time(n.checkFrom.Load())
	if from == 0 { // the client has yet to connect
		return regular.Add(overdue)
	}
	return min(max(regular, from), regular.Add(overdue))
}

// MaintainIfDue is Maintain if OwnChanged or CheckDue says so.
func (n *Names) MaintainIfDue(ctx context.Context) error {
	return n.maintainIf(ctx, func(tx *store.Tx) bool {
		at, ok := n.CheckDue(tx)
		return n.OwnChanged(tx) || (ok && at <= n.core.NowMS())
	})
}

// ReplaceKeys replaces the keys of own names that a removed device knows. The job repeats it after a failure.
func (n *Names) ReplaceKeys(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second) // a name's swarm may be down
	defer cancel()
	if err := n.MaintainIfDue(ctx); err != nil {
		n.core.Log.Debug("keys of usernames not replaced", "error", err)
	}
}

// Maintain reconciles the own names with their records.
func (n *Names) Maintain(ctx context.Context) error {
	return n.maintainIf(ctx, func(tx *store.Tx) bool { return len(n.holdings(tx)) > 0 })
}

// fingerprint changes whenever the intended state of a name or the set of removed devices does.
func (n *Names) fingerprint(all []Holding) []byte {
	_, removals := n.deviceEpoch()
	sum := sha256.New()
	sum.Write(removals[:])
	for _, h := range all {
		key := h.newest().signer().Public()
		sum.Write(append([]byte{byte(h.State)}, key[:]...))
	}
	return sum.Sum(nil)
}

func (n *Names) maintainIf(ctx context.Context, wanted func(*store.Tx) bool) error {
	due := func() bool { return core.Load(n.core, wanted) && n.core.Keys.CheckActive("") == nil }
	if !due() {
		return nil
	}
	unlock, err := n.lock(ctx)
	if errors.Is(err, errOff) {
		return nil
	} else if err != nil {
		return err
	}
	defer unlock()
	if !due() {
		return nil
	}
	all := core.Load(n.core, n.holdings)
	before := n.fingerprint(all)
	for _, h := range all {
		err = errors.Join(err, n.maintain(ctx, h))
	}
	if err != nil {
		return err
	}
	return n.core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
		MetaNames.Set(tx, before) // a change during the round causes another
		metaNamesDue.Set(tx, unixms.Of(n.core.Net.Now().Add(retry.Jitter(checkMin, checkMax))))
		return tx.Err()
	})
}

// lock excludes other changes of own names on this device, and fetches those of other devices.
func (n *Names) lock(ctx context.Context) (unlock func(), err error) {
	if err := n.core.WaitOnline(ctx); err != nil {
		return nil, err
	}
	if err := n.checkEnabled(ctx); err != nil {
		return nil, err
	}
	select {
	case n.busy <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if err := n.in.Sync(ctx); err != nil {
		<-n.busy
		return nil, err
	}
	return func() { <-n.busy }, nil
}
