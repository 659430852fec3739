package attachments

import (
	"cmp"
	"context"
	"errors"
	"math"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/unixms"
)

// The download queue is the store's list of files: see store.QueuedFiles. This file decides whether it runs, and
// which files are next. queue_run.go downloads them.

const (
	// urgentWithin is the remaining life from which a file goes before newer ones.
	urgentWithin = 3 * 24 * time.Hour
	// hopelessAfter is the time after its stated expiry at which the queue abandons a file. Senders that state none can
	// have kept it for 30 days instead of 14.
	hopelessAfter = 16 * 24 * time.Hour
	// historyPause is the time without progress after which the queue downloads the files of a history itself.
	historyPause = 2 * time.Minute
)

// queue is the part of the download queue that is not stored.
type queue struct {
	woken   chan struct{}
	freed   chan struct{}    // the user has made room
	changed notify.Broadcast // the queue has looked at its files again

	mu           sync.Mutex
	fallbacks    []int64     // an argument of each StartQueue that has not been stopped
	historyMade  unixms.Time // of the history that is bringing files
	historyMoved unixms.Time
	full         bool // a file waits for room
}

// StartQueue makes the queue run until stop is called. fallback is the size in bytes of the largest file that it
// downloads unless the user has set one.
func (c *Attachments) StartQueue(fallback int64) (stop func()) {
	q := &c.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	q.fallbacks = append(q.fallbacks, fallback)
	notify.Wake(q.woken)
	return sync.OnceFunc(func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		i := slices.Index(q.fallbacks, fallback)
		q.fallbacks = slices.Delete(q.fallbacks, i, i+1)
		notify.Wake(q.woken)
	})
}

// WakeQueue makes the queue look for new files.
func (c *Attachments) WakeQueue() { notify.Wake(c.queue.woken) }

// DownloadSize returns the size limit that the user has set, in bytes.
func DownloadSize(tx *store.Tx) (bytes int64, set bool) {
	bytes, err := strconv.ParseInt(string(metaDownloadSize.Get(tx)), 10, 64)
	return bytes, err == nil
}

// SetDownloadSize stores the user's size limit, or removes it if bytes is negative. Errors: those of the store.
func (c *Attachments) SetDownloadSize(bytes int64) error {
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		if bytes < 0 {
			metaDownloadSize.Drop(tx)
		} else {
			metaDownloadSize.Set(tx, strconv.AppendInt(nil, bytes, 10))
		}
		fx.Then(c.WakeQueue)
		return tx.Err()
	})
}

// YieldToHistory reports the progress of an incoming history with files, so that they are not downloaded twice.
func (c *Attachments) YieldToHistory(madeAt unixms.Time, done bool) {
	q, now := &c.queue, c.core.NowMS()
	q.mu.Lock()
	defer q.mu.Unlock()
	q.historyMade, q.historyMoved = madeAt, now
	if done {
		q.historyMoved = 0
	}
	notify.Wake(q.woken)
}

// queued returns the files that the queue is to download, now or later, in the order in which it does. Each is there
// once. Errors: those of the store.
func (c *Attachments) queued() (files []store.MessageFile, err error) {
	q := &c.queue
	q.mu.Lock()
	fallbacks, made, moved := slices.Clone(q.fallbacks), q.historyMade, q.historyMoved
	q.mu.Unlock()
	if len(fallbacks) == 0 {
		return nil, nil
	}
	err = c.core.View(func(tx *store.Tx) error {
		size, set := DownloadSize(tx)
		if !set {
			size = slices.Max(fallbacks)
		}
		if size > 0 {
			files = slices.DeleteFunc(tx.QueuedFiles(size), func(f store.MessageFile) bool { return c.blocked(tx, f.Sender) })
		}
		return tx.Err()
	})
	now := c.core.NowMS()
	// Users want the newest files first, but a phone that is open for seconds would never reach the oldest.
	deadline := func(f store.MessageFile) unixms.Time {
		if left := f.ExpiresAt.Sub(now); left > 0 && left < urgentWithin {
			return f.ExpiresAt
		}
		return math.MaxInt64
	}
	slices.SortFunc(files, func(a, b store.MessageFile) int {
		return cmp.Or(cmp.Compare(deadline(a), deadline(b)), cmp.Compare(b.StoredAt, a.StoredAt), cmp.Compare(b.Seq, a.Seq))
	})
	seen := map[store.FileID]bool{}
	files = slices.DeleteFunc(files, func(f store.MessageFile) bool {
		again := seen[f.Reference]
		seen[f.Reference] = true
		return again
	})
	for i, f := range files {
		if f.Due.Sub(now) > maxMissingDelay { // the clock was set back
			files[i].Due = 0
		}
		if f.StoredAt < made && moved != 0 {
			files[i].Due = max(files[i].Due, moved.Add(historyPause))
		}
	}
	return files, err
}

// QueueStatus describes the files that the queue has yet to download.
type QueueStatus struct {
	Files int
	Bytes int64
}

// QueueStatus returns the state of the queue, without the files that have expired. Errors: those of the store.
func (c *Attachments) QueueStatus() (s QueueStatus, err error) {
	files, err := c.queued()
	now := c.core.NowMS()
	for _, f := range files {
		if f.ExpiresAt > now {
			s.Files++
			s.Bytes += int64(f.Size)
		}
	}
	return s, err
}

// QueueFull reports whether queued files wait for room on the disk.
func (c *Attachments) QueueFull() bool {
	c.queue.mu.Lock()
	defer c.queue.mu.Unlock()
	return c.queue.full
}

// WaitQueue returns once the queue has tried each of its files. Errors: ErrNoRoom, those of the store, ctx's.
func (c *Attachments) WaitQueue(ctx context.Context) error {
	for {
		changed := c.queue.changed.Watch()
		files, err := c.queued()
		now := c.core.NowMS()
		files = slices.DeleteFunc(files, func(f store.MessageFile) bool { return f.Attempts > 0 && f.Due > now })
		if err != nil || len(files) == 0 {
			return err
		}
		room := c.Room()
		if !slices.ContainsFunc(files, func(f store.MessageFile) bool { return sealedSize(f.Size) <= room }) &&
			!slices.ContainsFunc(files, c.needsNoDownload) {
			return ErrNoRoom
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// needsNoDownload reports whether a file is in the profile, or long gone from the nodes.
func (c *Attachments) needsNoDownload(f store.MessageFile) bool {
	if c.core.NowMS().Sub(f.ExpiresAt) > hopelessAfter {
		return true
	}
	if _, err := os.Stat(c.path(f.Reference)); !errors.Is(err, os.ErrNotExist) {
		return err == nil
	}
	if !hasSize(c.path(f.Name), sealedSize(f.Size)) {
		return false
	}
	// Verifying every file of a profile would take minutes. It is needed only if the key has several files.
	sole := false
	_ = c.core.View(func(tx *store.Tx) error { // the next write reports a failure
		sole = !slices.ContainsFunc(tx.KeptFilesNamed(f.Name),
			func(other store.MessageFile) bool { return other.Reference != f.Reference })
		return nil
	})
	return sole
}
