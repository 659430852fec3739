package attachments

import (
	"context"
	"errors"
	"os"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

const (
	// filesAtOnce lets small files overlap their round trips, and pass a large one.
	filesAtOnce = 3
	// The delay after a failure doubles from firstDelay. A file that the nodes lack may return, as after a restore.
	firstDelay      = 5 * time.Second
	maxFailedDelay  = 10 * time.Minute
	maxMissingDelay = 24 * time.Hour
	// roomEvery is the interval at which a paused queue checks the free space.
	roomEvery = time.Minute
	// maxFullDelay bounds the pause after a write has failed for lack of space. Each attempt wastes a part of a file.
	maxFullDelay = time.Hour
	// lookPause limits how often a burst of messages makes the queue read its files.
	lookPause = 20 * time.Millisecond
	// dequeueBatch bounds the files that one look finds to need no download.
	dequeueBatch = 256
)

// queueRun is the state of RunQueue.
type queueRun struct {
	c         *Attachments
	running   map[store.FileID]queuedDownload // by reference
	ended     chan queuedResult
	fullUntil unixms.Time // a write has failed, whatever the system says about free space
}

type queuedDownload struct {
	bytes int64
	stop  context.CancelFunc
}

type queuedResult struct {
	file store.MessageFile
	err  error
}

// RunQueue downloads the queued files while the client is online, until ctx ends or the local store fails.
func (c *Attachments) RunQueue(ctx context.Context) error {
	r := &queueRun{c: c, running: map[store.FileID]queuedDownload{}, ended: make(chan queuedResult, filesAtOnce)}
	defer func() {
		for _, d := range r.running {
			d.stop()
		}
		for range len(r.running) {
			<-r.ended
		}
	}()
	for ctx.Err() == nil {
		link := c.core.Link.Changed.Watch()
		next, err := r.look(ctx)
		if err != nil {
			return err
		}
		c.queue.changed.Fire()
		var due <-chan time.Time
		if next != 0 {
			due = time.After(next.Sub(c.core.NowMS()))
		}
		select {
		case result := <-r.ended:
			if err := r.record(result); err != nil {
				return err
			}
		case <-c.queue.freed:
			r.fullUntil = 0
		case <-c.queue.woken:
			retry.Sleep(ctx, lookPause)
		case <-link:
		case <-due:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// look stops the downloads that are no longer wanted and starts the next ones. It returns when to look again, or 0.
// Errors: those of the store.
func (r *queueRun) look(ctx context.Context) (next unixms.Time, err error) {
	c := r.c
	files, err := c.queued()
	if err != nil {
		return 0, err
	}
	for id, d := range r.running {
		if !slices.ContainsFunc(files, func(f store.MessageFile) bool { return f.Reference == id }) {
			d.stop()
		}
	}
	if len(files) == 0 {
		r.setFull(false)
		return 0, nil
	}
	if online, _ := c.core.Link.Get(); !online || len(r.running) == filesAtOnce {
		return 0, nil
	}
	now, room, full := c.core.NowMS(), r.room(), false
	again := func(at unixms.Time) {
		if next == 0 || at < next {
			next = at
		}
	}
	var done []store.FileNames
	for _, f := range files {
		if len(r.running) == filesAtOnce || len(done) == dequeueBatch {
			break
		}
		_, running := r.running[f.Reference]
		switch size := sealedSize(f.Size); {
		case running:
		case f.Due > now:
			again(f.Due)
		case c.needsNoDownload(f):
			done = append(done, f.FileNames)
		case size > room:
			full = true
			again(now.Add(roomEvery))
		default:
			room -= size
			r.start(ctx, f)
		}
	}
	if full || len(r.running) == 0 {
		r.setFull(full)
	}
	if len(done) == 0 {
		return next, nil
	}
	err = r.update(func(tx *store.Tx) {
		for _, f := range done {
			tx.Dequeue(f)
		}
	})
	return max(now, r.fullUntil), err
}

// room returns the bytes that further downloads may take.
func (r *queueRun) room() int64 {
	if r.c.core.NowMS() < r.fullUntil {
		return 0
	}
	room := r.c.Room()
	for _, d := range r.running {
		room -= d.bytes
	}
	return room
}

// setFull records whether files wait for room, and tells the user when they begin to.
func (r *queueRun) setFull(full bool) {
	q := &r.c.queue
	q.mu.Lock()
	was := q.full
	q.full = full
	q.mu.Unlock()
	if full && !was {
		r.c.core.Announce(core.Event{Kind: core.EventNotice, Text: "files are not downloaded, because this device " +
			"is nearly out of space: free some before they expire",
			Reason: reason.Of(reason.DownloadsPaused)})
	}
}

// update writes to the queue's rows. A full disk only pauses the queue.
func (r *queueRun) update(write func(*store.Tx)) error {
	err := r.c.core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
		write(tx)
		return tx.Err()
	})
	if core.IsDiskFull(err) {
		r.fullUntil = max(r.fullUntil, r.c.core.NowMS().Add(roomEvery))
		return nil
	}
	return err
}

func (r *queueRun) start(ctx context.Context, f store.MessageFile) {
	ctx, stop := context.WithCancel(ctx)
	r.running[f.Reference] = queuedDownload{sealedSize(f.Size), stop}
	go func() { r.ended <- queuedResult{f, r.c.downloadQueued(ctx, f)} }()
}

// downloadQueued returns once a file is in the profile. Errors: those of Open.
func (c *Attachments) downloadQueued(ctx context.Context, f store.MessageFile) error {
	var m store.Message
	if err := c.core.View(func(tx *store.Tx) error {
		m, _ = tx.MessageAt(f.Seq)
		return tx.Err()
	}); err != nil {
		return err
	}
	body, ok := content.DecodeBody(m.Body)
	files := content.Attachments(body)
	i := slices.IndexFunc(files, func(a *bodyv1.Attachment) bool { return referenceOf(a) == f.Reference })
	if !ok || i < 0 {
		return fault.New(fault.NotFound, "fetch file", "its message is gone")
	}
	return c.await(ctx, m.ID, files[i])
}

// record notes the end of a download. Errors: those of the store.
func (r *queueRun) record(result queuedResult) error {
	c, f, err := r.c, result.file, result.err
	r.running[f.Reference].stop()
	delete(r.running, f.Reference)
	if _, err := c.removeIfUnused(f.FileNames); err != nil { // its message was deleted meanwhile
		return err
	}
	now := c.core.NowMS()
	missing := errors.Is(err, fault.NotFound) || errors.Is(err, fault.Corrupt)
	if missing || core.IsDiskFull(err) {
		c.dropPart(f.Reference) // the store needs the space more
	}
	online, _ := c.core.Link.Get()
	switch {
	case errors.Is(err, context.Canceled):
		return nil
	case errors.Is(err, fault.Unavailable) && !online: // the next connection resumes it
		return nil
	case errors.Is(err, ErrNoRoom):
		r.fullUntil = now.Add(roomEvery)
		return nil
	case core.IsDiskFull(err):
		r.fullUntil = now.Add(retry.Backoff(f.Attempts, roomEvery, maxFullDelay))
		return r.update(func(tx *store.Tx) { tx.PostponeFile(f.FileNames, now) })
	case err == nil, missing && f.ExpiresAt <= now:
		return r.update(func(tx *store.Tx) { tx.Dequeue(f.FileNames) })
	}
	c.core.Log.Debug("queued file not downloaded", "error", err)
	most := maxFailedDelay
	if missing {
		most = maxMissingDelay
	}
	delay := retry.Backoff(f.Attempts, firstDelay, most)
	return r.update(func(tx *store.Tx) { tx.PostponeFile(f.FileNames, now.Add(delay)) })
}

// dropPart removes what was downloaded of a file, unless a download of it is running.
func (c *Attachments) dropPart(reference store.FileID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.fetching[reference] == nil {
		os.Remove(c.partPath(reference))
	}
}
