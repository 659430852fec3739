package histories

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync/history"
	"github.com/starling-swarm/starling/internal/envelope"
)

// Chunks that arrive in quick succession are applied together: see core.Core.StepsUntilAwaited.
const (
	maxBatch  = deleteEvery
	batchWait = time.Second // the longest time for which a chunk waits for others
)

// A chunk is a decrypted part of an incoming history.
type chunk struct {
	index   int
	last    bool
	records []byte
	files   *history.Files // the files that it announces, or nil
	seq     envelope.Seq
	hash    envelope.Hash
}

// addChunk adds a chunk to the batch, applies that unless more chunks are about to follow, and reports whether the chunk
// is new. Errors: those of applyBatch and fetchFiles.
func (r *receiving) addChunk(ctx context.Context, e envelope.Envelope) (isNew bool, err error) {
	i, ok := history.ChunkIndex(e.Key)
	if !ok {
		return false, nil
	}
	hash := envelope.HashOf(r.m.Mailbox(), envelope.Blobs, e.Key, e.Body)
	records, last, err := r.m.Open(r.c.core.Me, i, e.Body)
	if err != nil {
		// Only the sender can write to the mailbox, so a node forged this chunk.
		r.c.core.Log.Debug("chunk dropped", "error", err)
		return false, nil
	}
	c := chunk{index: int(i), last: last, records: records, files: filesRecordOf(records), seq: e.Seq, hash: hash}
	isNew = !isSet(r.h.Have, c.index) && !slices.ContainsFunc(r.batch, func(b chunk) bool { return b.index == c.index })
	if c.files != nil && isNew {
		if err := r.applyBatch(ctx); err != nil { // messages do not wait for files
			return false, err
		}
		if err := r.fetchFiles(ctx, i, c.files); err != nil {
			return false, err
		}
	}
	if isNew {
		r.patience = firstPatience
	}
	r.batch = append(r.batch, c)
	// Batches begin small and double, because the user waits for the newest messages, and a command may end soon.
	full := len(r.batch) >= min(r.applied+1, maxBatch)
	if ending := last || r.h.Chunks > 0; full || ending || c.files != nil {
		return isNew, r.applyBatch(ctx)
	}
	return isNew, nil
}

// applyChunk is addChunk for a chunk that is applied at once.
func (r *receiving) applyChunk(ctx context.Context, e envelope.Envelope) error {
	if _, err := r.addChunk(ctx, e); err != nil {
		return err
	}
	return r.applyBatch(ctx)
}

// applyBatch applies and empties the batch. Errors: errHistoryWhole, those of the store, ctx's.
func (r *receiving) applyBatch(ctx context.Context) error {
	batch := r.batch
	r.batch = nil
	for len(batch) > 0 {
		n, err := r.applySome(batch)
		if err != nil {
			return err
		}
		for _, c := range batch[:n] {
			r.stale = append(r.stale, c.hash)
			if c.files == nil {
				continue
			}
			if err := r.leaveFiles(ctx, uint32(c.index)); err != nil {
				return err
			}
		}
		batch = batch[n:]
		if r.h.Stage == stageTaken {
			// The mailbox may be emptied only once this is durable.
			if err := r.save(); err != nil {
				return err
			}
			return errHistoryWhole
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	if len(r.stale) >= deleteEvery {
		return r.deleteStale(ctx)
	}
	return nil
}

// applySome applies the records of the first chunks and marks them received, in one transaction, and returns their number.
// The commit is lazy: after a power loss the mailbox still has the chunks.
func (r *receiving) applySome(chunks []chunk) (n int, err error) {
	var h store.HistoryIn
	err = r.c.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) (err error) {
		h = r.h
		h.Have = bytes.Clone(r.h.Have)
		if h.Floor == 0 {
			h.Floor = tx.HistoryFloor()
		}
		n, err = r.c.core.StepsUntilAwaited(tx, len(chunks), func(i int) error { return r.importChunk(tx, fx, &h, chunks[i]) })
		if err != nil {
			return err
		}
		if complete(&h) {
			h.Stage = stageTaken
		}
		tx.SaveHistoryIn(&h)
		return tx.Err()
	})
	if err != nil {
		return 0, storeFailure(err)
	}
	advanced := !bytes.Equal(h.Have, r.h.Have)
	r.h = h
	r.applied += n
	if advanced {
		r.advanced.Store(true)
		r.c.receivedAt.Store(int64(r.c.core.NowMS()))
		r.emitProgress()
	}
	return n, nil
}

// importChunk stores a chunk's records, and counts them in h.
func (r *receiving) importChunk(tx *store.Tx, fx *core.Effects, h *store.HistoryIn, c chunk) error {
	im := importer{c: r.c, tx: tx, fx: fx, top: r.m.Top, floor: h.Floor}
	if r.m.Repair {
		im.storedAt = h.ToldAt
	}
	if err := im.run(c.records); err != nil {
		return err
	}
	if r.m.Repair && im.changed { // a third device may lack the same records
		r.c.core.Doubt(tx, fx)
	}
	h.Cursor = c.seq
	if c.last {
		h.Chunks = c.index + 1
	}
	if known := mark(&h.Have, c.index); !known {
		h.Messages += im.messages
		if c.files != nil {
			h.Files += int64(c.files.Size)
		}
	}
	return nil
}
