package histories

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/attachments"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/onetime"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync/history"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/retry"
)

// Files are sent after the messages, on file circuits. They are split into bundles, each with its own mailbox, and a
// chunk of the history announces a bundle once it is fully stored. An interrupted transfer therefore repeats a few
// bundles at most.
const (
	// RepairFiles limits the bytes of the files that are sent with a repair.
	RepairFiles  = 200e6
	bundleSize   = 4 << 20
	piecesAtOnce = 16
	// triesForFiles is the number of attempts to fetch a bundle that the nodes seem not to have.
	triesForFiles = 3
	// takenEvery is the interval at which a sender that is too far ahead polls the receiver's progress.
	takenEvery = 20 * time.Second
)

// LimitFiles sets how many bytes of files are sent with future histories, 0 for none. The setting lasts until
// the client is closed.
func (c *Histories) LimitFiles(bytes int64) { c.filesLimit.Store(bytes) }

func (c *Histories) boxOfFiles(m *history.Manifest) onetime.Box {
	box := c.boxOf(m)
	box.Purpose = core.PurposeFile
	return box
}

// filesOf returns the files that chunk n announces, if any.
func (s *sending) filesOf(n int) (refs []store.Ref, err error) {
	err = s.c.core.View(func(tx *store.Tx) (err error) {
		refs, err = tx.Chunk(s.key, n)
		return err
	})
	if len(refs) == 0 || refs[0].Kind != store.RefFile {
		return nil, storeFailure(err)
	}
	return refs, storeFailure(err)
}

// emptyFiles deletes all uploaded bundles.
func (s *sending) emptyFiles(ctx context.Context) error {
	_, all, err := s.unsent()
	for n := 0; n < all && err == nil; n++ {
		var refs []store.Ref
		if refs, err = s.filesOf(n); refs != nil && err == nil {
			err = s.c.boxOfFiles(s.m.Files(uint32(n))).Empty(ctx, s.c.core)
		}
	}
	return err
}

// awaitReceiver returns once the receiver is at most Tunables.HistoryAhead bytes behind the bundle of chunk n. Years of
// files must not fill the nodes while it is offline or out of space.
func (s *sending) awaitReceiver(ctx context.Context, n int) error {
	behind := n - int(s.c.core.Tunables.HistoryAhead/min(bundleSize, s.c.files.Share()))
	if behind < 0 {
		return nil
	}
	if refs, err := s.filesOf(behind); refs == nil || err != nil {
		return err
	}
	defer s.c.stuck.Delete(s.key)
	for !s.obsolete() {
		unsent, _, err := s.unsent()
		if err != nil {
			return err
		}
		// The receiver empties a bundle that it has taken. It may have failed to, so the next ones count too.
		for i := behind; i < behind+3 && !slices.Contains(unsent, i); i++ {
			exists, err := s.c.boxOfFiles(s.m.Files(uint32(i))).Exists(ctx, s.c.core)
			if err != nil || !exists {
				return err
			}
		}
		if _, known := s.c.stuck.Swap(s.key, true); !known {
			s.c.Added.Fire() // no command is to wait for the receiver
		}
		if err := retry.Sleep(ctx, takenEvery); err != nil {
			return err
		}
	}
	return fault.New(fault.Denied, "send history", "it has expired, or device %s has left the account", s.m.To)
}

// bundle uploads the files of chunk n, if any, and returns their size and the record that announces them.
func (s *sending) bundle(ctx context.Context, n int) (size int64, record []byte, err error) {
	refs, err := s.filesOf(n)
	if err != nil || refs == nil {
		return 0, nil, err
	}
	if err := s.awaitReceiver(ctx, n); err != nil {
		return 0, nil, err
	}
	m, told := s.m.Files(uint32(n)), &history.Files{}
	box := s.c.boxOfFiles(m)
	if err := box.Open(ctx, s.c.core); err != nil {
		return 0, nil, err
	}
	g, first := errgroup.WithContext(ctx)
	g.SetLimit(piecesAtOnce)
	p := history.NewPacker(history.PiecesTarget)
	put := func() {
		i, records := told.Chunks, p.Bytes()
		told.Chunks, p = i+1, history.NewPacker(history.PiecesTarget)
		g.Go(func() error {
			body, err := m.Seal(rand.Reader, s.c.core.Me, history.Chunk{Index: i, Records: records})
			if err == nil {
				err = box.PutConfirmed(first, s.c.core, history.ChunkKey(i), body)
			}
			if err == nil {
				s.advanced.Store(true)
			}
			return err
		})
	}
	for _, r := range refs {
		for at, end := r.At, r.At+int64(r.Size); at < end && first.Err() == nil; {
			if p.Room() == 0 {
				put()
			}
			data := make([]byte, min(int64(p.Room()), end-at))
			if err := s.c.files.ReadSealed(r.File, data, at); err != nil {
				s.c.core.Log.Debug("file left out", "error", err) // its message may be gone
				break
			}
			p.Piece(&history.Piece{File: r.File, At: uint64(at), Data: data})
			at += int64(len(data))
		}
		told.Size += uint64(r.Size)
	}
	if p.Len() > 0 {
		put()
	}
	if err := errors.Join(g.Wait(), ctx.Err()); err != nil {
		return 0, nil, err
	}
	p = history.NewPacker(history.PiecesTarget)
	p.Files(told)
	return int64(told.Size), p.Bytes(), nil
}

// filesRecordOf returns the files record of a chunk, or nil if there is none.
func filesRecordOf(records []byte) (told *history.Files) {
	history.Read(records, func(rec history.Record) { // historyChunk detects malformed records
		if f, ok := rec.(*history.Files); ok {
			told = f
		}
	})
	return told
}

// fetchFiles downloads the bundle that chunk i announces. A bundle that is gone from the nodes is skipped.
// Errors: attachments.ErrNoRoom, Unavailable, those of the disk, ctx's.
func (r *receiving) fetchFiles(ctx context.Context, i uint32, told *history.Files) (err error) {
	if int64(told.Size) > r.c.files.Room() {
		if !r.toldFull && !r.m.Repair {
			r.c.core.Announce(core.Event{Kind: core.EventNotice, Text: "the rest of the history's files waits, " +
				"because this device is nearly out of space",
				Reason: reason.Of(reason.FilesWait)})
		}
		r.toldFull = true
		return attachments.ErrNoRoom
	}
	delay := time.Duration(0)
	for range triesForFiles {
		err = r.bundle(ctx, r.m.Files(i), told.Chunks)
		if !errors.Is(err, fault.NotFound) && !errors.Is(err, fault.Corrupt) {
			return err
		}
		delay = retry.NextDelay(delay, err)
		retry.Sleep(ctx, delay)
	}
	r.c.core.Log.Warn("files of a history are gone from the nodes", "error", err)
	return ctx.Err()
}

func (r *receiving) bundle(ctx context.Context, m *history.Manifest, chunks uint32) error {
	var mu sync.Mutex
	came := map[store.FileID]bool{}
	g, first := errgroup.WithContext(ctx)
	g.SetLimit(piecesAtOnce)
	for i := uint32(0); i < chunks && first.Err() == nil; i++ {
		g.Go(func() error {
			var records []byte
			err := onetime.Find(first, r.c.core, core.PurposeFile, m.Mailbox(), history.ChunkKey(i),
				func(blob []byte) (err error) {
					records, _, err = m.Open(r.c.core.Me, i, blob)
					return err
				})
			if err != nil {
				return err
			}
			bad := history.Read(records, func(rec history.Record) {
				if p, ok := rec.(*history.Piece); ok && err == nil && !(r.m.Repair && r.c.files.IsFreed(p.File)) {
					err = r.c.files.WriteSealed(p.File, p.Data, int64(p.At))
					mu.Lock()
					came[p.File] = true
					mu.Unlock()
				}
			})
			return errors.Join(err, bad)
		})
	}
	if err := errors.Join(g.Wait(), ctx.Err()); err != nil {
		return err
	}
	for id := range came {
		// Someone has asked for a history, so it brings back what was freed.
		if err := errors.Join(r.c.files.SyncSealed(id), r.c.files.Keep(id)); err != nil {
			return err
		}
	}
	return nil
}

// leaveFiles saves the progress and then empties the mailbox of a downloaded bundle.
func (r *receiving) leaveFiles(ctx context.Context, i uint32) error {
	if err := r.save(); err != nil {
		return err
	}
	if err := r.c.boxOfFiles(r.m.Files(i)).Empty(ctx, r.c.core); err != nil {
		r.c.core.Log.Debug("files not deleted", "error", err) // they expire
	}
	return nil
}

// yieldQueue keeps the download queue from fetching the files that this history is about to bring.
func (r *receiving) yieldQueue() {
	if r.m.FileBytes > 0 && !r.m.Repair {
		r.c.files.YieldToHistory(r.m.MadeAt, r.h.Stage >= stageTaken)
	}
}
