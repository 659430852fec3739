package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/attachments"
	"github.com/starling-swarm/starling/client/internal/catalog"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
)

// filesAtOnce is the number of files that a recovery downloads at a time.
const filesAtOnce = 4

// A file is a lasting message's file, and what the backup and this device have of it.
type file struct {
	store.MessageFile
	extents map[int64]catalog.Entry // by offset
	here    bool
}

func (f file) size() int64 { return attachments.SealedSize(f.MessageFile) }

// whole reports whether the backup has all of the file.
func (f file) whole() bool {
	for at := int64(0); at < f.size(); at += catalog.ExtentSize {
		if f.extents[at].To != min(at+catalog.ExtentSize, f.size()) {
			return false
		}
	}
	return true
}

// listFiles returns the files of the lasting messages, each once and newest first, and the extents of no such file.
func (r *round) listFiles() (files []file, orphans []catalog.Entry, err error) {
	stored, err := r.files.Stored()
	if err != nil {
		return nil, nil, err
	}
	here := map[store.FileID]bool{}
	for _, f := range stored {
		here[f.Reference] = here[f.Reference] || f.Whole
	}
	var all []store.MessageFile
	if err := r.core.View(func(tx *store.Tx) error {
		all = tx.LastingFiles()
		return tx.Err()
	}); err != nil {
		return nil, nil, err
	}
	extents := map[store.FileID]map[int64]catalog.Entry{}
	for _, f := range all {
		if extents[f.Reference] == nil {
			extents[f.Reference] = map[int64]catalog.Entry{}
			files = append(files, file{f, extents[f.Reference], here[f.Reference]})
		}
	}
	for _, e := range r.entries(catalog.Extent) {
		if of := extents[e.Subject]; of != nil {
			of[e.From] = e
		} else {
			orphans = append(orphans, e)
		}
	}
	return files, orphans, nil
}

// planFiles drops the files whose messages are gone or that no longer fit, and returns those to upload. The newest get
// the space that the texts leave.
func (r *round) planFiles() (missing []file, err error) {
	files, orphans, err := r.listFiles()
	if err != nil {
		return nil, err
	}
	room := r.limit() - int64(r.batch.bytes)
	for _, e := range orphans {
		if r.floor == 0 {
			r.drop(e.Object)
		} else { // its message may be in a withheld part; otherwise its key is gone
			room -= int64(e.Object.Size)
		}
	}
	for _, e := range slices.Concat(r.entries(catalog.Names), r.entries(catalog.Part)) {
		room -= int64(e.Object.Size)
	}
	left, absent := 0, 0
	for _, f := range files {
		whole := f.whole()
		switch {
		case !whole && !f.here && len(f.extents) == 0:
			absent++
		case f.size() > room || r.Summary.MessagesLeft > 0:
			left++
			for _, e := range f.extents {
				r.drop(e.Object)
			}
		default:
			room -= f.size()
			if !whole && f.here {
				missing = append(missing, f)
			} else if !whole { // another device may be uploading it
				absent++
			}
		}
	}
	r.Summary.FilesAbsent = uint32(absent)
	if left > 0 || !r.NoSpace || len(missing) == 0 { // otherwise the count stands until the uploads succeed
		r.noteLeft(&r.Summary.FilesLeft, left, "older or larger files")
	}
	r.overLimit = left
	return missing, nil
}

// writeFiles uploads the extents that the backup lacks of files.
func (r *round) writeFiles(ctx context.Context, files []file) error {
	for _, f := range files {
		if err := r.writeFile(ctx, f); err != nil {
			return err
		}
	}
	if err := r.flush(ctx); err != nil || !r.NoSpace {
		return err
	}
	r.NoSpace, r.Summary.FilesLeft = false, uint32(r.overLimit)
	return r.commit(ctx)
}

func (r *round) writeFile(ctx context.Context, f file) error {
	in, err := r.files.OpenSealed(ctx, f.MessageFile)
	if err != nil {
		r.core.Log.Debug("file not backed up", "error", err) // its message may be gone
		return ctx.Err()
	}
	defer in.Close()
	for at := int64(0); at < f.size(); at += catalog.ExtentSize {
		if _, ok := f.extents[at]; ok {
			continue
		}
		e := catalog.Entry{Kind: catalog.Extent, From: at, To: min(at+catalog.ExtentSize, f.size()), Subject: f.Reference}
		data := make([]byte, e.To-e.From)
		if _, err := in.ReadAt(data, at); err != nil {
			r.core.Log.Debug("file not backed up", "error", err)
			return nil
		}
		if err := r.add(ctx, upload{entry: e, data: data}); err != nil {
			return err
		}
	}
	return nil
}

// leaveOut records that the nodes have refused files. The next round tries again.
func (r *round) leaveOut(ctx context.Context, cause error) error {
	missing, err := r.planFiles()
	if err != nil {
		return err
	}
	r.NoSpace, r.Cause = true, cause.Error()
	r.noteLeft(&r.Summary.FilesLeft, r.overLimit+len(missing), "new files")
	return r.commit(ctx)
}

// restoreFiles downloads the backup's files after a recovery. Those without room wait for the next round.
func (r *round) restoreFiles(ctx context.Context) error {
	if !r.restoring() {
		return nil
	}
	files, _, err := r.listFiles()
	if err != nil {
		return err
	}
	files = slices.DeleteFunc(files, func(f file) bool { return !f.whole() || r.files.IsFreed(f.Name) })
	d := &download{round: r}
	r.Restore.Files, r.Restore.FilesTotal = 0, 0
	for _, f := range files {
		r.Restore.FilesTotal += f.size()
		if f.here {
			r.Restore.Files += f.size()
		}
	}
	g, first := errgroup.WithContext(ctx)
	g.SetLimit(filesAtOnce)
	for _, f := range files {
		if !f.here && first.Err() == nil {
			g.Go(func() error { return d.fetch(first, f) })
		}
	}
	if err := cmp.Or(g.Wait(), ctx.Err()); err != nil {
		return err
	}
	return d.finish(ctx)
}

// A download is the restoring of files by one round.
type download struct {
	*round
	mu     sync.Mutex // guards the round and these
	lost   int
	noRoom bool
}

func (d *download) fetch(ctx context.Context, f file) error {
	err := d.files.RestoreSealed(ctx, f.MessageFile, catalog.ExtentSize, func(at int64) ([]byte, error) {
		data, err := d.get(ctx, f.extents[at].Object)
		if err != nil {
			return nil, err
		}
		d.mu.Lock()
		defer d.mu.Unlock()
		d.Restore.Files = min(d.Restore.Files+int64(len(data)), d.Restore.FilesTotal)
		d.reportRestore()
		return data, nil
	})
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case err == nil:
		d.core.Announce(core.Event{Kind: core.EventConversation, Conversation: f.Conversation})
		return d.save(nil)
	case errors.Is(err, attachments.ErrNoRoom):
		d.noRoom = true
	case errors.Is(err, errLost), errors.Is(err, fault.Corrupt):
		d.lost++
		for _, e := range f.extents {
			d.drop(e.Object)
		}
	case !errors.Is(err, fault.NotFound): // otherwise the user has deleted its message
		return err
	}
	return nil
}

// finish ends the recovery unless files wait for room, and tells the user what is missing.
func (d *download) finish(ctx context.Context) error {
	if err := d.flush(ctx); err != nil { // it fails if files seem lost because another device has moved them
		return err
	}
	if d.noRoom {
		d.core.Announce(core.Event{Kind: core.EventNotice,
			Text:   "the rest of the backup's files waits, because this device is nearly out of space",
			Reason: reason.Of(reason.FilesWait)})
		return d.save(nil)
	}
	t := d.Restore
	t.Done, t.Files = true, t.FilesTotal
	defer d.announceRestore(*t)
	return d.save(func(_ *store.Tx, fx *core.Effects) error {
		fx.Emit(core.Event{Kind: core.EventNotice, Reason: reason.Of(reason.BackupRestored, "moment", t.MadeAt),
			Text: "restored the backup of " + t.MadeAt.Local().Format("2006-01-02 15:04 MST") + ": later messages are not in it, " +
				"and messages that were deleted since then may be shown again; you can delete them here"})
		if lost := max(t.Total-t.Messages, 0); lost+d.lost > 0 {
			fx.Emit(core.Event{Kind: core.EventNotice, Text: fmt.Sprintf("the backup is restored, but the cluster no "+
				"longer had %d of its messages and %d of its files", lost, d.lost),
				Reason: reason.Of(reason.BackupDamaged, "messages", lost, "files", d.lost)})
		}
		return nil
	})
}
