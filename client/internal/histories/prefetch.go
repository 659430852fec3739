package histories

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync/history"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
)

const (
	// shortHistory is the number of messages up to which a history without files usually has one small chunk.
	shortHistory = 100
	// prefetchWait limits how long a joining device waits for that chunk.
	prefetchWait = 2 * time.Second
)

// A prefetched chunk was read before Run, which applies it.
type prefetched struct {
	transfer [16]byte
	chunk    envelope.Envelope
}

// Prefetch looks for the offer of a history, and reads the first chunk of a short one. It is for a device that has
// just joined and is still connected, because Run must connect anew. Run finds both in any case, so a failure only
// costs time.
func (c *Histories) Prefetch(ctx context.Context) {
	m := c.findOffer(ctx)
	if m == nil { // the other device stores it at about this time
		m = c.findOffer(ctx)
	}
	if m == nil || m.Messages > shortHistory || m.FileBytes > 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, prefetchWait)
	defer cancel()
	errRead := errors.New("chunk read")
	err := c.boxOf(m).Subscribe(ctx, c.core, 0, func() {}, func(e envelope.Envelope) error {
		c.prefetched.Store(&prefetched{m.Transfer, e})
		return errRead
	})
	if !errors.Is(err, errRead) {
		c.core.Log.Debug("history not prefetched", "error", err)
	}
}

// findOffer applies the offers in the mailbox, and returns the last one for this device, or nil.
func (c *Histories) findOffer(ctx context.Context) (found *history.Manifest) {
	after := envelope.Retrieve{Namespaces: []envelope.Namespace{envelope.Sync}}
	device := c.core.Keys.Device()
	c.core.Keys.Read(func(s *account.State) { after.After = s.FirstSeq() })
	resp, _, err := c.core.OwnRequest(ctx, &envelope.Request{Ops: []envelope.Op{after}})
	if err != nil {
		return nil
	}
	for _, e := range resp.Results[0].Envelopes {
		var kind account.CopyKind
		var body []byte
		c.core.Keys.Read(func(s *account.State) { kind, body, err = s.OpenCopy(e.Body) })
		if err != nil || kind != account.CopyHistory {
			continue
		}
		if err := c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
			return c.ApplyOffer(tx, fx, body, e.StoredAt)
		}); err != nil {
			return nil
		}
		if m, err := history.DecodeManifest(body); err == nil && m.To == device {
			found = m
		}
	}
	return found
}

// applyPrefetched applies the chunk that Prefetch has read of this history, if any. Errors: those of applyChunk.
func (r *receiving) applyPrefetched(ctx context.Context) error {
	p := r.c.prefetched.Load()
	if p == nil || p.transfer != r.m.Transfer {
		return nil
	}
	r.c.prefetched.Store(nil)
	return r.applyChunk(ctx, p.chunk)
}
