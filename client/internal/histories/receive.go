package histories

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/starling-swarm/starling/client/internal/attachments"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/onetime"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync/history"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/stall"
)

// Stages of an incoming history.
const (
	stageTaken = 1 // fully received; its mailbox still has to be emptied
)

// A long history does not fit in its mailbox at once. Received chunks are deleted in batches of deleteEvery, or
// after deleteAfter without a new one, because the sender may then be waiting for space.
const (
	deleteEvery = 32
	deleteAfter = 500 * time.Millisecond
)

// A replica can omit or spoil pushes. When no new chunk has come for a while, the receiver asks all replicas for
// the missing ones. The wait doubles each time, because the sender may simply be offline.
const (
	firstPatience = 5 * time.Second
	maxPatience   = 5 * time.Minute
)

// receiving is one attempt to receive a history.
type receiving struct {
	*worker
	c     *Histories
	m     *history.Manifest
	h     store.HistoryIn
	ended bool            // the sender stores no more chunks: it is a repair, or a newer history has replaced it
	stale []envelope.Hash // received chunks that can be deleted
}

var errHistoryWhole = errors.New("the history is complete")

func (r *receiving) run(ctx context.Context, w *worker) error {
	r.worker = w
	if r.h.Stage == stageTaken {
		return r.finish(ctx)
	}
	// A removed device could still write to the mailbox of a repair that it has offered.
	if r.c.overAge(r.m) || r.m.Repair && r.c.removedSince(r.h.ToldAt) {
		return r.giveUp()
	}
	if !r.started {
		r.started = true
		r.yieldQueue()
	}
	err := r.applyPrefetched(ctx)
	if err == nil && !r.ended {
		err = r.follow(ctx)
	}
	if !errors.Is(err, errHistoryWhole) && !errors.As(err, new(*core.StoreError)) && ctx.Err() == nil {
		err = r.fetchMissing(ctx)
	}
	switch {
	case errors.Is(err, errHistoryWhole):
		return r.finish(ctx)
	case !errors.Is(err, fault.NotFound):
		return err
	case r.ended: // a newer transfer has the rest
		r.h.Stage = stageTaken
		defer r.emitProgress()
		return r.save()
	}
	// The cursor came from one replica. Starting over also redelivers chunks whose deletion was dropped, and
	// which may fill the mailbox.
	r.h.Cursor = 0
	return errors.Join(r.deleteStale(ctx), r.save(), err)
}

// follow applies pushed chunks until the history is whole (errHistoryWhole), the subscription ends, or it is
// time to look for missing chunks (nil).
func (r *receiving) follow(ctx context.Context) error {
	watch, stop := context.WithCancel(ctx)
	chunks, ended := make(chan envelope.Envelope), make(chan error, 1)
	var subscription sync.WaitGroup
	defer subscription.Wait()
	defer stop()
	cursor, patience, began := r.h.Cursor, r.patience, time.Now()
	stalled := time.NewTimer(maxPatience)
	defer stalled.Stop()
	// The wait for the first chunk starts with the request, and allows for a line as slow as it was for the circuit.
	// Giving up too early is costly: the chunks in flight are dropped and sent again.
	sending := func() { stalled.Reset(patience + time.Since(began)) }
	subscription.Go(func() {
		ended <- r.c.boxOf(r.m).Subscribe(watch, r.c.core, cursor, sending, func(e envelope.Envelope) error {
			select {
			case chunks <- e:
				return nil
			case <-watch.Done():
				return watch.Err()
			}
		})
	})
	var added <-chan struct{} // nil: the store has yet to be checked
	latest := began
	for {
		if added == nil {
			added = r.c.Added.Watch()
			if replaced, err := r.isReplaced(); replaced || err != nil {
				return err
			}
		}
		var idle <-chan time.Time
		if len(r.stale) > 0 {
			idle = time.After(deleteAfter)
		}
		var err error
		select {
		case e := <-chunks:
			have := r.h.Have
			err = r.applyChunk(ctx, e)
			if !bytes.Equal(have, r.h.Have) {
				stalled.Reset(r.patience)
				latest = time.Now()
			}
		case <-idle:
			err = r.deleteStale(ctx)
		case <-stalled.C:
			if r.c.core.Net.Status().Receiving && time.Since(latest) < maxPatience { // a slow link
				stalled.Reset(firstPatience)
				continue
			}
			r.patience = retry.Double(r.patience, 0, maxPatience)
			return nil
		case <-added:
			added = nil
		case err := <-ended:
			return err
		}
		if err != nil {
			return err
		}
	}
}

// fetchMissing asks the replicas for the missing chunks, in order. Errors: errHistoryWhole, NotFound (the next
// one is not stored yet), those of onetime.Find and applyChunk.
func (r *receiving) fetchMissing(ctx context.Context) error {
	var full error
	for i := uint32(0); full == nil || r.h.Messages < int(r.m.Messages); i++ {
		if isSet(r.h.Have, int(i)) {
			continue
		}
		e := envelope.Envelope{Key: history.ChunkKey(i), Seq: r.h.Cursor}
		err := onetime.Find(ctx, r.c.core, PurposeHistory, r.m.Mailbox(), e.Key, func(blob []byte) error {
			e.Body = blob
			_, _, err := r.m.Open(r.c.core.Me, i, bytes.Clone(blob))
			return err
		})
		if err == nil {
			err = r.applyChunk(ctx, e)
		}
		if errors.Is(err, attachments.ErrNoRoom) { // a later chunk can still have messages
			full = err
		} else if err != nil {
			return err
		}
	}
	return full
}

func (r *receiving) save() error {
	return storeFailure(r.c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		tx.SaveHistoryIn(&r.h)
		return nil
	}))
}

func (r *receiving) emitProgress() {
	r.yieldQueue()
	r.c.transferMoved(inTransfer(r.m, &r.h), r.m.Repair)
}

// finish empties the mailbox of a fully received history.
func (r *receiving) finish(ctx context.Context) error {
	if err := r.c.boxOf(r.m).Empty(ctx, r.c.core); err != nil {
		return err
	}
	r.h.Stage = store.HistoryDone
	return r.save()
}

// applyChunk applies a chunk's records and marks it received, in one transaction. The commit is lazy: after a
// power loss the mailbox still has the chunk.
func (r *receiving) applyChunk(ctx context.Context, e envelope.Envelope) error {
	i, ok := history.ChunkIndex(e.Key)
	if !ok {
		return nil
	}
	records, last, err := r.m.Open(r.c.core.Me, i, e.Body)
	if err != nil {
		// Only the sender can write to the mailbox, so a node forged this chunk.
		r.c.core.Log.Debug("chunk dropped", "error", err)
		return nil
	}
	h := r.h
	h.Have = bytes.Clone(r.h.Have)
	h.Cursor = e.Seq
	if last {
		h.Chunks = int(i) + 1
	}
	known, told := mark(&h.Have, int(i)), filesRecordOf(records)
	if told != nil && !known {
		if err := r.fetchFiles(ctx, i, told); err != nil {
			return err
		}
	}
	err = r.c.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		if h.Floor == 0 {
			h.Floor = tx.HistoryFloor()
		}
		im := importer{c: r.c, tx: tx, fx: fx, top: r.m.Top, floor: h.Floor}
		if r.m.Repair {
			im.storedAt = h.ToldAt
		}
		if err := im.run(records); err != nil {
			return err
		}
		if r.m.Repair && im.changed { // a third device may lack the same records
			r.c.core.Doubt(tx, fx)
		}
		if !known {
			h.Messages += im.messages
			if told != nil {
				h.Files += int64(told.Size)
			}
		}
		if complete(&h) {
			h.Stage = stageTaken
		}
		tx.SaveHistoryIn(&h)
		return tx.Err()
	})
	if err != nil {
		return storeFailure(err)
	}
	r.h = h
	if !known {
		r.advanced.Store(true)
		r.c.receivedAt.Store(int64(r.c.core.NowMS()))
		r.patience = firstPatience
		r.emitProgress()
		core.Yield() // the next chunk is waiting, and would keep a browser from showing this one
	}
	r.stale = append(r.stale, envelope.HashOf(r.m.Mailbox(), envelope.Blobs, e.Key, e.Body))
	if told != nil {
		if err := r.leaveFiles(ctx, i); err != nil {
			return err
		}
	}
	if h.Stage == stageTaken {
		// The mailbox may be emptied only once this is durable.
		if err := r.save(); err != nil {
			return err
		}
		return errHistoryWhole
	}
	if len(r.stale) >= deleteEvery {
		return r.deleteStale(ctx)
	}
	return nil
}

// deleteStale deletes received chunks to free space. If that fails, finish deletes them with everything else.
func (r *receiving) deleteStale(ctx context.Context) error {
	if len(r.stale) == 0 {
		return nil
	}
	if err := r.save(); err != nil {
		return err
	}
	ctx, stop := stall.WithTimeout(ctx, 5*time.Second)
	defer stop()
	if err := r.c.boxOf(r.m).Delete(ctx, r.c.core, r.stale); err != nil {
		r.c.core.Log.Debug("chunks not deleted", "error", err)
	}
	r.stale = nil
	return nil
}

// mark sets bit i and reports whether it was set.
func mark(bits *[]byte, i int) (was bool) {
	for len(*bits) <= i/8 {
		*bits = append(*bits, 0)
	}
	was = (*bits)[i/8]&(1<<(i%8)) != 0
	(*bits)[i/8] |= 1 << (i % 8)
	return was
}

func isSet(bits []byte, i int) bool { return i/8 < len(bits) && bits[i/8]&(1<<(i%8)) != 0 }

// complete reports whether every chunk has been received.
func complete(h *store.HistoryIn) bool {
	if h.Chunks == 0 {
		return false
	}
	for i := range h.Chunks {
		if !isSet(h.Have, i) {
			return false
		}
	}
	return true
}
