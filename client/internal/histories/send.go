package histories

import (
	"context"
	"crypto/rand"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/attachments"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync/history"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Stages of an outgoing history.
const (
	stagePlanned = 0
	stageOffered = 1 // the mailbox exists and the offer was sent
)

// chunksAtOnce is the maximum number of chunks in flight.
const chunksAtOnce = 4

// Send starts transferring this device's history to another device of the account, in the background. It
// requires Run. An unfinished transfer to that device continues instead. Errors: Invalid (this device), NotFound
// (no such device), Denied (this device was revoked).
func (c *Histories) Send(ctx context.Context, to ident.DeviceID) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return c.send(to, c.filesLimit.Load())
}

// send is Send with at most filesLimit bytes of files.
func (c *Histories) send(to ident.DeviceID, filesLimit int64) error {
	if err := c.core.Keys.CheckActive("send history"); err != nil {
		return err
	}
	if _, err := c.otherDevice("send history", to); err != nil {
		return err
	}
	files, err := c.files.Whole(func(attachments.StoredFile) bool { return true })
	if err != nil {
		return err
	}
	var t *core.Transfer
	err = c.core.Update(func(tx *store.Tx, fx *core.Effects) (err error) {
		if err := c.recordSender(tx, to, unixms.Of(fx.Now)); err != nil {
			return err
		}
		for _, h := range tx.HistoriesOut() {
			m, err := history.DecodeManifest(h.Manifest)
			if err == nil && h.Device == to && h.Stage != store.HistoryDone && !c.overAge(m) {
				return nil
			}
		}
		t, err = c.planHistory(tx, to, files, filesLimit)
		return err
	})
	if err != nil {
		return err
	}
	if t != nil {
		c.transferMoved(*t, false)
	}
	c.Added.Fire()
	c.core.Wake() // the device's last history may be in its backoff
	return nil
}

// Terms are the user's choices for the history of a device that this one links.
type Terms struct {
	Withhold bool  `json:"withhold"`
	Files    int64 `json:"files"` // the limit, in bytes
}

// Terms returns the current values of Withhold and LimitFiles.
func (c *Histories) Terms() Terms {
	return Terms{Withhold: c.withhold.Load(), Files: c.filesLimit.Load()}
}

// HandOver starts sending this device's history to a device, or only its deletions if the terms withhold it. Errors: those of
// Send, Limited (it is too large).
func (c *Histories) HandOver(to ident.DeviceID, terms Terms) error {
	if terms.Withhold {
		return c.sendDeletions(to)
	}
	return c.send(to, terms.Files)
}

// Share starts sending this device's history to the other devices that may have all of it. The rest get their part
// by repairs.
func (c *Histories) Share() {
	var unlimited []ident.DeviceID
	err := c.core.View(func(tx *store.Tx) error {
		for _, d := range c.siblings() {
			if limit, _ := c.limitOf(tx, d.ID); limit == 0 {
				unlimited = append(unlimited, d.ID)
			}
		}
		return tx.Err()
	})
	if err != nil {
		c.core.Log.Error("history not sent", "error", err)
		return
	}
	for _, d := range unlimited {
		if err := c.HandOver(d, c.Terms()); err != nil {
			c.core.Log.Error("history not sent", "device", d.String(), "error", err)
		}
	}
}

// toSend adds an attempt for each outgoing history that is not done.
func (c *Histories) toSend(tx *store.Tx, all attempts) error {
	for _, h := range tx.HistoriesOut() {
		if h.Stage == store.HistoryDone {
			continue
		}
		m, err := history.DecodeManifest(h.Manifest)
		if err != nil {
			return err
		}
		all[h.Device] = (&sending{c: c, m: m, key: h.Device, h: h}).run
	}
	return nil
}

// sending is one attempt to send a history.
type sending struct {
	*worker
	c   *Histories
	m   *history.Manifest
	key ident.DeviceID // of its rows
	mu  sync.Mutex     // guards h
	h   store.HistoryOut
}

func (s *sending) run(ctx context.Context, w *worker) error {
	s.worker = w
	err := s.attempt(ctx)
	if err != nil {
		s.c.stuck.Store(s.key, true)
	} else {
		s.c.stuck.Delete(s.key)
	}
	return err
}

func (s *sending) attempt(ctx context.Context) error {
	if !s.m.Repair && s.c.overAge(s.m) && s.c.core.Keys.CheckActive("send history") == nil {
		// The recipient may have been revoked, and messages deleted, while this device was offline.
		if err := s.c.in.Sync(ctx); err != nil {
			return err
		}
		if s.c.sendAgain(ctx, s.m.To) {
			return nil
		}
	}
	if s.obsolete() {
		return s.drop(ctx)
	}
	// Every attempt opens the mailbox: the reader may have emptied it before the last chunk was noted as sent.
	// An empty mailbox is harmless from a copy of the profile, so this overlaps the renewal of the token that follows a link.
	confirm, err := s.c.boxOf(s.m).OpenUnconfirmed(core.Fenced(ctx), s.c.core)
	if err != nil {
		return err
	}
	if s.m.Repair {
		return s.sendRepair(ctx, confirm)
	}
	// The chunks do not wait for the offer, so that the first is there when the reader asks for it.
	var g errgroup.Group
	if s.h.Stage == stagePlanned {
		g.Go(func() error {
			if err := s.offer(ctx); err != nil {
				return err
			}
			return s.stage(stageOffered)
		})
	}
	g.Go(func() error {
		if err := confirm(); err != nil {
			return err
		}
		return s.upload(ctx)
	})
	if err := g.Wait(); err != nil {
		return err
	}
	return s.stage(store.HistoryDone)
}

// sendRepair stores the chunks and then the offer, so that the other device never waits for this one.
func (s *sending) sendRepair(ctx context.Context, confirmMailbox func() error) error {
	if err := confirmMailbox(); err != nil {
		return err
	}
	if err := s.upload(ctx); err != nil {
		return err
	}
	if err := s.offer(ctx); err != nil {
		return err
	}
	return s.forget()
}

// upload stores the chunks that were not sent yet.
func (s *sending) upload(ctx context.Context) error {
	for {
		unsent, all, err := s.unsent()
		if err != nil || len(unsent) == 0 {
			return err
		}
		switch {
		case unsent[0] == 0 && !s.m.Repair: // it has the names, so no other may overtake it
			unsent = unsent[:1]
		case len(unsent) > 1: // the last one goes alone: until then more may follow it
			unsent = unsent[:len(unsent)-1]
		}
		if err := s.chunks(ctx, unsent, all); err != nil {
			return err
		}
	}
}

// obsolete reports whether the history has expired or either device has left the account.
func (s *sending) obsolete() bool {
	_, err := s.c.otherDevice("send history", s.m.To)
	return err != nil || s.c.core.Keys.CheckActive("send history") != nil || s.c.overAge(s.m)
}

// drop abandons a history and empties its mailboxes.
func (s *sending) drop(ctx context.Context) error {
	if !s.c.overAge(s.m) {
		if err := s.c.boxOf(s.m).Empty(ctx, s.c.core); err != nil {
			return err
		}
		if err := s.emptyFiles(ctx); err != nil {
			return err
		}
	}
	return s.forget()
}

// forget deletes the rows of the transfer.
func (s *sending) forget() error {
	err := s.c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		tx.DropHistoryOut(s.key)
		return nil
	})
	s.c.moved.Fire()
	return storeFailure(err)
}

func storeFailure(err error) error {
	if err == nil {
		return nil
	}
	return core.WrapStoreError(err)
}

func (s *sending) stage(n int) error {
	s.mu.Lock()
	s.h.Stage = n
	t := outTransfer(s.m, &s.h)
	s.mu.Unlock()
	err := s.c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		tx.SetHistoryOut(s.key, n)
		return nil
	})
	if err == nil {
		s.c.transferMoved(t, s.m.Repair)
	}
	return storeFailure(err)
}

func (s *sending) unsent() (unsent []int, all int, err error) {
	err = s.c.core.View(func(tx *store.Tx) error {
		unsent, all = tx.UnsentChunks(s.key)
		return nil
	})
	return unsent, all, storeFailure(err)
}

// offer sends the history's manifest to the new device.
func (s *sending) offer(ctx context.Context) error {
	ctx, stop := stall.WithTimeout(ctx, core.DeliveryTimeout)
	defer stop()
	_, err := s.c.core.OwnRequestRetry(ctx, func() (*envelope.Request, error) {
		var body []byte
		var err error
		now := s.c.core.Net.Now()
		s.c.core.Keys.Read(func(st *account.State) {
			body, err = st.SealCopy(rand.Reader, account.CopyHistory,
				s.m.Encode(), now)
		})
		return &envelope.Request{Ops: []envelope.Op{envelope.Store{Namespace: envelope.Sync, TTL: s.c.core.KeepTTL(),
			Body: body}}}, err
	})
	return err
}

// chunks stores the numbered chunks, a few at a time. all is the history's total number of chunks.
func (s *sending) chunks(ctx context.Context, numbers []int, all int) error {
	g, first := errgroup.WithContext(ctx)
	g.SetLimit(chunksAtOnce)
	for _, n := range numbers {
		if first.Err() != nil {
			break
		}
		g.Go(func() error { return s.chunk(first, n, all) })
	}
	if err := g.Wait(); err != nil {
		return err
	}
	return ctx.Err() // ctx may have ended before any chunk was started
}

// chunk seals and stores chunk n of all. If the mailbox is full, the backoff gives the reader time to empty it.
func (s *sending) chunk(ctx context.Context, n, all int) error {
	if s.obsolete() {
		return fault.New(fault.Denied, "send history", "device %s is no longer part of the account", s.m.To)
	}
	files, told, err := s.bundle(ctx, n)
	if err != nil {
		return err
	}
	records, messages, spilled, err := s.pack(n)
	if err != nil {
		return err
	}
	last, put := n == all-1 && !spilled, s.c.boxOf(s.m).PutConfirmed
	if last {
		put = s.c.boxOf(s.m).PutLast
	}
	body, err := s.m.Seal(rand.Reader, s.c.core.Me, history.Chunk{Index: uint32(n),
		Last: last, Records: append(records, told...)})
	if err != nil {
		return err
	}
	if err := put(ctx, s.c.core, history.ChunkKey(uint32(n)), body); err != nil {
		return err
	}
	// If a power loss undoes this write, the chunk is stored again, which is idempotent.
	err = s.c.core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
		tx.ChunkSent(s.key, n)
		return nil
	})
	if err != nil {
		return storeFailure(err)
	}
	s.advanced.Store(true)
	s.mu.Lock()
	s.h.Messages += messages
	s.h.Files += files
	t := outTransfer(s.m, &s.h)
	s.mu.Unlock()
	s.c.transferMoved(t, s.m.Repair)
	return nil
}
