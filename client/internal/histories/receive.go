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

	batch   []chunk // opened and not applied yet
	applied int     // the number of chunks that this attempt has applied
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
	var due <-chan time.Time  // of the batch
	latest := began
	for {
		if added == nil {
			added = r.c.Added.Watch()
			if replaced, err := r.isReplaced(); replaced || err != nil {
				return err
			}
		}
		var idle <-chan time.Time
		if len(r.stale) > 0 || len(r.batch) > 0 {
			idle = time.After(deleteAfter)
		}
		if len(r.batch) == 0 {
			due = nil
		} else if due == nil {
			due = time.After(batchWait)
		}
		var err error
		select {
		case e := <-chunks:
			var isNew bool
			isNew, err = r.addChunk(ctx, e)
			if isNew {
				stalled.Reset(r.patience)
				latest = time.Now()
			}
		case <-due:
			err = r.applyBatch(ctx)
		case <-idle:
			err = r.applyBatch(ctx)
			if err == nil {
				err = r.deleteStale(ctx)
			}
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
	if err := r.applyBatch(ctx); err != nil {
		return err
	}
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
