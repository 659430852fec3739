package devices

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A device cannot report to a cluster that is down, so that time is not its silence. A running cluster signs
// at least one directory an hour: where two directories are more hours apart than versions, it was down for
// the difference. No single node can forge that.
const (
	directoryEvery = time.Hour
	silenceWindow  = account.SilentDays * 24 * time.Hour

	// Keys in the store's table meta; times are Unix milliseconds.
	metaSeenVersion = "outage/version" // of the directory that was compared last
	metaSeenIssued  = "outage/issued"
	metaOutage      = "outage/length" // of the outages that still count, in milliseconds
	metaOutageEnd   = "outage/end"
)

// NoteOutage compares the current directory with the last one that it saw, and records any downtime.
func (c *Manager) NoteOutage(context.Context) error {
	d := c.core.Net.Directory()
	if d == nil {
		return nil
	}
	return c.core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
		version, issued := tx.Number(metaSeenVersion), unixms.Time(tx.Number(metaSeenIssued))
		if d.Version == version {
			return tx.Err()
		}
		// One more hour covers a directory that was signed late.
		gap, hours := d.IssuedAt.Sub(issued), d.VersionsSince(version)+1
		var down time.Duration
		switch {
		case version == 0: // a new device cannot tell whether the cluster ran before
			down = c.longestSilence(d.IssuedAt.Time())
		case gap > 0 && uint64(gap/directoryEvery) > hours:
			down = gap - time.Duration(hours)*directoryEvery + outageAt(tx, issued.Time())
		}
		if down > 0 {
			tx.SetNumber(metaOutage, uint64(down.Milliseconds()))
			tx.SetNumber(metaOutageEnd, uint64(d.IssuedAt))
		}
		tx.SetNumber(metaSeenVersion, d.Version)
		tx.SetNumber(metaSeenIssued, uint64(d.IssuedAt))
		return tx.Err()
	})
}

// longestSilence returns the most whole days for which a device of the account has not been seen at t.
func (c *Manager) longestSilence(t time.Time) time.Duration {
	today := account.Day(t)
	earliest := today
	c.core.Keys.Read(func(s *account.State) {
		for _, d := range s.Devices() {
			earliest = min(earliest, d.LastSeen)
		}
	})
	return time.Duration(today-earliest) * 24 * time.Hour
}

// outageAt returns how much of a device's silence at t may be due to downtime of the cluster.
func outageAt(tx *store.Tx, t time.Time) time.Duration {
	if t.Sub(unixms.Time(tx.Number(metaOutageEnd)).Time()) >= silenceWindow {
		return 0 // every device has had a whole window since
	}
	return time.Duration(tx.Number(metaOutage)) * time.Millisecond
}

// silenceEnd returns the instant up to which other devices' silence counts at t. Time after the last
// directory that NoteOutage saw does not: the cluster may just have started and not have signed a new one
// yet.
func silenceEnd(tx *store.Tx, t time.Time) time.Time {
	end := t
	if issued := unixms.Time(tx.Number(metaSeenIssued)); issued != 0 &&
		t.Sub(issued.Time()) > 2*directoryEvery {
		end = issued.Time()
	}
	return end.Add(-outageAt(tx, end))
}

// CollectTombstones drops the tombstones of the shared documents that no device can still lack. Their age counts only
// up to the time that all devices have fetched, and without a recent outage: after it, one device has a silence window
// to store an old removal, and the others have another to fetch it.
func (c *Manager) CollectTombstones(context.Context) error {
	acked, err := c.ackedTime()
	if err != nil || acked.IsZero() {
		return err
	}
	return c.core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
		end := unixms.Of(acked)
		if issued := unixms.Time(tx.Number(metaSeenIssued)); issued != 0 {
			end = min(end, issued) // a later outage is not recorded yet
		}
		if end.Sub(unixms.Time(tx.Number(metaOutageEnd))) < 2*silenceWindow {
			end -= unixms.Time(tx.Number(metaOutage))
		}
		c.core.Docs.Collect(end)
		return c.core.SaveDocuments(tx)
	})
}
