package histories

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync/history"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

// A device that has seen no offer behaves as if it was linked without history, so no repair sends it the earlier
// messages. A history that expires before it arrives, or that the cluster loses, is therefore sent again.

// missedOffer reports whether a device's summary shows that its history expired or was lost before it saw the offer.
func (c *Histories) missedOffer(d ident.DeviceID) (missed bool) {
	_ = c.core.View(func(tx *store.Tx) error { // the comparison that follows reports a failure
		summary, err := history.DecodeSummary(loadSibling(tx, d).Summary)
		limit, _ := c.limitOf(tx, d)
		if err != nil || summary.Floor <= limit {
			return nil
		}
		restored := c.core.SuspectedAt(tx)
		for _, h := range tx.HistoriesOut() {
			if m, err := history.DecodeManifest(h.Manifest); err == nil && h.Device == d {
				lost := m.MadeAt < restored && restored < summary.At
				missed = lost || summary.At.Sub(m.MadeAt) > history.TTL*time.Second
			}
		}
		return nil
	})
	return missed
}

// sendAgain replaces the expired or lost history of a device with a new one, and reports whether it did.
func (c *Histories) sendAgain(ctx context.Context, to ident.DeviceID) bool {
	err := c.Send(context.WithoutCancel(ctx), to)
	if err != nil {
		c.core.Log.Debug("history not sent again", "error", err)
	}
	return err == nil
}

// giveUp ends a transfer that has expired or cannot be trusted.
func (r *receiving) giveUp() error {
	r.h.Stage = store.HistoryDone
	if err := r.save(); err != nil {
		return err
	}
	if !r.m.Repair {
		r.c.core.Announce(core.Event{Kind: core.EventNotice,
			Text: "the history that another device sent has expired: run \"device history-send\" on that device " +
				"again",
			Reason: reason.Of(reason.HistoryExpired)})
	}
	r.emitProgress()
	return nil
}
