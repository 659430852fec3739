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
	// overdue is when a device that never runs for long checks as part of a sync.
	overdue = 24 * time.Hour
)

// Run checks own names a few times a day, and the names that other accounts show, until ctx ends.
func (n *Names) Run(ctx context.Context) error {
	var backoff time.Duration
	for slack := overdue; ; {
		err := n.core.WaitOnline(ctx)
		more := false
		if err == nil {
			err = n.Maintain(ctx, slack)
		}
		if err == nil {
			more, err = n.checkShown(ctx, unixms.Of(n.core.Net.Now().Add(-recheckAfter)))
		}
		pause := retry.Jitter(10*time.Minute, time.Hour)
		switch {
		case err != nil:
			n.core.Log.Debug("usernames not checked", "error", err)
			backoff = retry.NextDelay(backoff, err)
			pause = backoff
		case more:
			backoff, pause = 0, time.Minute
		default:
			backoff = 0
		}
		timer := time.NewTimer(pause)
		select {
		case <-timer.C:
			slack = 0
		case <-n.woken:
			slack = overdue
		case <-ctx.Done():
			timer.Stop()
			return ctx.Err()
		}
	}
}

// CatchUp does the work that must not wait for Run's next round. Failures are left to Run.
func (n *Names) CatchUp(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second) // a name's swarm may be down
	defer cancel()
	soon, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	_, err := n.checkShown(soon, 1)
	if err = errors.Join(err, n.Maintain(ctx, overdue)); err != nil {
		n.core.Log.Debug("usernames not checked", "error", err)
		n.Wake()
	}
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

// Always is the slack with which Maintain checks in any case.
const Always = -2 * checkMax

// Maintain reconciles the own names if they have changed, or if their check is late by more than slack.
func (n *Names) Maintain(ctx context.Context, slack time.Duration) error {
	var all []Holding
	due := func() (due bool) {
		_ = n.core.View(func(tx *store.Tx) error { // a failed store has nothing due
			all = n.holdings(tx)
			due = len(all) > 0 && (n.core.NowMS().Sub(metaNamesDue.Get(tx)) > slack ||
				!bytes.Equal(MetaNames.Get(tx), n.fingerprint(all)))
			return nil
		})
		return due && n.core.Keys.CheckActive("") == nil
	}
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
