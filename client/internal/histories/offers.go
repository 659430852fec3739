package histories

import (
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync/history"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// ApplyOffer stores the manifest of a history, unless it is for another device.
func (c *Histories) ApplyOffer(tx *store.Tx, fx *core.Effects, body []byte, storedAt unixms.Time) error {
	m, err := history.DecodeManifest(body)
	if err != nil || m.To != c.core.Keys.Device() {
		return nil
	}
	if !tx.AddHistoryIn(m.Transfer, body, max(storedAt, 1)) {
		return tx.Err()
	}
	c.receivedAt.Store(fx.Now.UnixMilli())
	fx.Then(c.Added.Fire)
	if !m.Repair {
		t := inTransfer(m, &store.HistoryIn{})
		fx.Emit(core.Event{Kind: core.EventHistory, History: &t})
		c.core.LowerFloor(tx)
		c.core.Doubt(tx, fx)
	}
	return tx.Err()
}

// toReceive adds an attempt for each incoming history that is not done.
func (c *Histories) toReceive(tx *store.Tx, all attempts) error {
	open, err := c.incoming(tx)
	for _, r := range open {
		all[r.h.Transfer] = r.run
	}
	return err
}

// incoming returns the incoming histories that are not done.
func (c *Histories) incoming(tx *store.Tx) (open []*receiving, err error) {
	previous := map[ident.DeviceID]*receiving{}
	for _, h := range tx.HistoriesIn() {
		m, err := history.DecodeManifest(h.Manifest)
		if err != nil {
			return nil, err
		}
		r := &receiving{c: c, m: m, h: h}
		switch older := previous[m.From]; {
		case m.Repair, older != nil && older.m.MadeAt > m.MadeAt:
			r.ended = true
		default:
			previous[m.From] = r
			if older != nil {
				older.ended = true
			}
		}
		if h.Stage != store.HistoryDone {
			open = append(open, r)
		}
	}
	return open, nil
}

// isReplaced reports whether the sender has offered a newer history.
func (r *receiving) isReplaced() (replaced bool, err error) {
	err = r.c.core.View(func(tx *store.Tx) error {
		open, err := r.c.incoming(tx)
		replaced = slices.ContainsFunc(open, func(o *receiving) bool { return o.h.Transfer == r.h.Transfer && o.ended })
		return err
	})
	return replaced, storeFailure(err)
}
