// Package attachments uploads and downloads encrypted files through one-time mailboxes.
//
// Seal first copies a file into the profile, encrypted, so the original may change afterwards. Its message
// waits until a majority of replicas has every chunk (upload.go). A received file is downloaded on demand
// or by a durable queue (queue.go), and then kept in the profile, encrypted (fetch.go, download.go), until its messages
// are deleted or the user frees it (storage.go). Open and Save can read it during the download. Both directions resume
// after an interruption.
//
// The package owns the directory of encrypted files and the rows that track transfers. Process is the job of the uploads, and
// RunQueue owns the queue.
// Formats: docs/internals/formats, sections 7.7 and 10.
package attachments

import (
	"context"
	"encoding/hex"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/outbox"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
)

// Attachments sends and fetches files.
type Attachments struct {
	Hooks Hooks
	Woken notify.Broadcast // see Wake

	core    *core.Core
	out     *outbox.Outbox
	blocked func(*store.Tx, ident.AccountID) bool
	measure func(dir string) (free, total int64, err error)
	queue   queue

	uploads, downloads *lane
	// semaphores for the files that are being uploaded
	smallUploads, largeUploads chan struct{}

	sweptAt atomic.Int64 // in Unix milliseconds; 0: not in this run

	naming sync.Mutex // held while a file gets its final name; taken before mu

	mu       sync.Mutex
	holders  map[store.FileID]store.FileID // key name to the reference whose file is known to have that name
	fetching map[store.FileID]*fetching
	moving   map[store.FileID]core.FileProgress // progress of the active transfers
	// sealed files that are about to get their messages
	unattached map[store.FileID]bool
}

// New returns an Attachments. blocked reports whether the user has blocked an account.
func New(c *core.Core, out *outbox.Outbox, blocked func(*store.Tx, ident.AccountID) bool) *Attachments {
	a := &Attachments{core: c, out: out, blocked: blocked, measure: diskSpace,
		queue:        queue{woken: make(chan struct{}, 1), freed: make(chan struct{}, 1)},
		uploads:      &lane{window: func() int { return c.Net.Status().SendWindow }, grew: c.WindowGrew},
		downloads:    &lane{window: func() int { return c.Net.Status().ReceiveWindow }, grew: c.WindowGrew},
		smallUploads: make(chan struct{}, maxSmallUploads),
		largeUploads: make(chan struct{}, maxLargeUploads),
		unattached:   map[store.FileID]bool{},
		holders:      map[store.FileID]store.FileID{},
		fetching:     map[store.FileID]*fetching{}, moving: map[store.FileID]core.FileProgress{}}
	if c.Tunables.DiskSpace != nil {
		a.measure = c.Tunables.DiskSpace
	}
	return a
}

// Wake makes the job of the uploads look for files to upload or to delete.
func (c *Attachments) Wake() { c.Woken.Fire() }

func (c *Attachments) dir() string { return filepath.Join(c.core.Dir, core.FilesDir) }

// path returns the path of a complete sealed file.
func (c *Attachments) path(id store.FileID) string {
	return filepath.Join(c.dir(), hex.EncodeToString(id[:]))
}

// onDisk classifies a file system error with a fault kind.
func onDisk(op string, err error) error {
	switch {
	case err == nil:
		return nil
	case core.IsDiskFull(err):
		return &fault.Error{Kind: fault.Limited, Op: op, Detail: "the disk is full", Cause: err}
	case errors.As(err, new(*fault.Error)), errors.Is(err, context.Canceled),
		errors.Is(err, context.DeadlineExceeded):
		return err
	case errors.Is(err, os.ErrPermission):
		return fault.Wrap(fault.Denied, op, err)
	case errors.Is(err, os.ErrNotExist):
		return fault.Wrap(fault.NotFound, op, err)
	}
	return fault.Wrap(fault.Internal, op, err)
}

// Moving returns the progress of the active transfers.
func (c *Attachments) Moving() []core.FileProgress {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Values(c.moving))
}

// move records a transfer's progress and emits an event.
func (c *Attachments) move(id store.FileID, m core.FileProgress) {
	c.mu.Lock()
	c.moving[id] = m
	c.mu.Unlock()
	c.core.Announce(core.Event{Kind: core.EventFile, File: &m})
}

// stopped removes a file from the active transfers.
func (c *Attachments) stopped(id store.FileID) {
	c.mu.Lock()
	delete(c.moving, id)
	c.mu.Unlock()
}
