package attachments

import (
	"bytes"
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/onetime"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/sealedfile"
)

// maxIdleAttempts is the number of consecutive attempts without progress after which a download fails.
const maxIdleAttempts = 3

// run downloads the file until it is complete or has no readers left.
func (d *fetching) run(ctx context.Context) {
	defer d.stop()
	err := d.finish(ctx)
	if err == nil {
		if err = d.part.Sync(); err == nil {
			_, err = d.c.complete(d.c.partPath(d.id), d.file)
		}
	}
	d.err = onDisk("fetch file", err)
	d.c.mu.Lock()
	delete(d.c.fetching, d.id)
	delete(d.c.moving, d.id)
	d.c.mu.Unlock()
	if err == nil { // only now is the file found
		size := int64(d.file.GetSize())
		d.c.core.Announce(core.Event{Kind: core.EventFile, File: &core.FileProgress{Message: d.message, Done: size, Total: size}})
	}
	close(d.ended)
}

func (d *fetching) finish(ctx context.Context) error {
	for delay, idle := time.Duration(0), 0; ; {
		before := d.news()
		err := d.attempt(ctx)
		if errors.Is(err, fault.NotFound) {
			err = d.fromBackup(ctx, err)
		}
		if err == nil || ctx.Err() != nil || !errors.Is(err, fault.Unavailable) && !errors.Is(err, fault.NotFound) {
			return err
		}
		idle++
		if d.news() != before {
			delay, idle = 0, 0
		}
		if idle == maxIdleAttempts {
			return err
		}
		d.c.core.Log.Debug("file not fetched", "error", err)
		delay = retry.NextDelay(delay, err)
		retry.Sleep(ctx, delay)
	}
}

func (d *fetching) news() int {
	d.c.mu.Lock()
	defer d.c.mu.Unlock()
	return d.fresh
}

// attempt fetches the missing chunks. A chunk left on disk by an earlier download is reused only if it decrypts.
func (d *fetching) attempt(ctx context.Context) error {
	buf := make([]byte, sealedfile.SealedSize)
	for i := range d.here { // scan first: chunks arrive out of order, and progress counts them
		if ctx.Err() == nil && !d.has(i) && d.onDisk(i, buf) {
			d.chunkStored(i, false)
		}
	}
	d.warm()
	g, first := errgroup.WithContext(ctx)
	g.SetLimit(maxChunks)
	for i := range d.here {
		if first.Err() != nil {
			break
		}
		if d.has(i) {
			continue
		}
		leave, err := d.c.downloads.enter(first)
		if err != nil {
			break
		}
		g.Go(func() error {
			defer leave()
			return d.chunk(first, i)
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	d.c.mu.Lock()
	defer d.c.mu.Unlock()
	if d.count < len(d.here) {
		return ctx.Err()
	}
	return nil
}

// warm starts building the circuits to the first mailboxes of a file that has no chunk yet.
func (d *fetching) warm() {
	if len(d.here) == 0 || d.has(0) {
		return
	}
	boxes := d.file.GetMailboxes()
	for _, box := range boxes[:min(len(boxes), sealedfile.Stripe)] {
		d.c.core.WarmTransfer(ident.MailboxID(box), len(d.here)/len(boxes))
	}
}

// onDisk reports whether the partial file has a valid chunk i. buf must be large enough for a chunk.
func (d *fetching) onDisk(i int, buf []byte) bool {
	size, at := d.file.GetSize(), int64(i)*sealedfile.SealedSize
	var start [16]byte // zero where nothing was written, which saves reading the rest
	if _, err := d.part.ReadAt(start[:], at); err != nil || start == [16]byte{} {
		return false
	}
	b := buf[:sealedfile.Length(size, i)]
	if _, err := d.part.ReadAt(b, at); err != nil {
		return false
	}
	_, err := sealedfile.Open(d.key, size, i, b)
	return err == nil
}

// chunkStored records that chunk i is on disk, and wakes the readers.
func (d *fetching) chunkStored(i int, fresh bool) {
	d.c.mu.Lock()
	d.here[i] = true
	d.count++
	if fresh {
		d.fresh++
	}
	size := int64(d.file.GetSize())
	now := core.FileProgress{Message: d.message, Total: size,
		Done: min(int64(d.count)*sealedfile.ChunkSize, size)}
	d.c.mu.Unlock()
	d.more.Fire()
	if fresh {
		d.c.move(d.id, now)
	}
}

func (d *fetching) chunk(ctx context.Context, i int) error {
	size, boxes := d.file.GetSize(), d.file.GetMailboxes()
	box := sealedfile.MailboxOf(size, i, len(boxes))
	sealed, err := d.read(ctx, ident.MailboxID(boxes[box]), i)
	if err != nil {
		return err
	}
	return d.storeChunk(i, sealed)
}

func (d *fetching) storeChunk(i int, sealed []byte) error {
	if _, err := d.part.WriteAt(sealed, int64(i)*sealedfile.SealedSize); err != nil {
		return err
	}
	d.chunkStored(i, true)
	return nil
}

// read reads a chunk from a node.
func (d *fetching) read(ctx context.Context, mailbox ident.MailboxID, i int) (sealed []byte, err error) {
	err = onetime.Find(ctx, d.c.core, core.PurposeFile, mailbox, sealedfile.ChunkKey(i),
		func(blob []byte) error {
			sealed = blob
			_, err := sealedfile.Open(d.key, d.file.GetSize(), i, bytes.Clone(blob))
			return err
		})
	if errors.Is(err, fault.NotFound) {
		err = fault.New(fault.NotFound, "fetch file", "no node has the file any more: ask the sender to "+
			"send it again, or run \"device history-send\" on one of your devices that has it").
			Because(reason.FileExpired)
	}
	return sealed, err
}
