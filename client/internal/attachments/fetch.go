package attachments

import (
	"context"
	"io"
	"os"
	"path/filepath"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/sealedfile"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Open returns a reader for a message's file, downloading it unless it is cached. The file can be read during
// the download, until ctx ends. Every byte is authenticated as it is read, and EOF is returned only if the whole
// file matches its digest. The caller must close the reader, and the network must be running. Errors, also of
// reading: NotFound (no node has it any more), Corrupt (it differs from the file that was sent), Limited (the
// disk is full), Unavailable, ctx's.
func (c *Attachments) Open(ctx context.Context, message ident.MessageID,
	f *bodyv1.Attachment) (io.ReadCloser, error) {
	key := keyOf(f)
	reader := func(in io.ReadCloser) io.ReadCloser {
		return struct {
			io.Reader
			io.Closer
		}{sealedfile.NewReader(key, f.GetSize(), [32]byte(f.GetDigest()), in), in}
	}
	if path := c.locate(ctx, f); path != "" {
		in, err := os.Open(path)
		if err != nil {
			return nil, onDisk("open file", err)
		}
		return reader(in), nil
	}
	d, err := c.fetch(ctx, message, key, f)
	if err != nil {
		return nil, onDisk("fetch file", err)
	}
	if err := d.wait(ctx, 0); err != nil {
		d.leave()
		return nil, err
	}
	return reader(&streamReader{ctx: ctx, of: d}), nil
}

// await returns once the whole file is in the profile. Errors: those of Open.
func (c *Attachments) await(ctx context.Context, message ident.MessageID, f *bodyv1.Attachment) error {
	key := keyOf(f)
	if c.locate(ctx, f) != "" {
		return nil
	}
	d, err := c.fetch(ctx, message, key, f)
	if err != nil {
		return onDisk("fetch file", err)
	}
	defer d.leave()
	select {
	case <-d.ended:
		return d.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// fetching is a download in progress. It runs while it has readers, and its chunks stay on disk so that a later
// download can resume.
type fetching struct {
	c       *Attachments
	id      store.FileID
	key     private.Key
	file    *bodyv1.Attachment
	message ident.MessageID
	part    *os.File

	stop  context.CancelFunc
	ended chan struct{} // closed when the download ends
	err   error         // why it failed; valid once ended is closed
	more  notify.Broadcast

	// The fields below are guarded by Attachments.mu.
	readers int
	left    bool   // all readers have left
	here    []bool // chunks that are on disk and decrypt
	count   int    // number of those chunks
	fresh   int    // number of chunks downloaded from nodes
}

// fetch starts or joins the download of a file. The caller must call leave. Errors: ErrNoRoom, those of the
// file system and the store, ctx's.
func (c *Attachments) fetch(ctx context.Context, message ident.MessageID, key private.Key,
	f *bodyv1.Attachment) (*fetching, error) {
	id, missing := referenceOf(f), sealedSize(f.GetSize())
	if info, err := os.Stat(c.partPath(id)); err == nil {
		missing -= info.Size()
	}
	if !c.fitsOnDemand(missing) {
		return nil, ErrNoRoom
	}
	if err := c.Keep(idOf(key)); err != nil {
		return nil, err
	}
	for {
		c.mu.Lock()
		d := c.fetching[id]
		if d == nil {
			if err := os.MkdirAll(c.dir(), 0o700); err != nil {
				c.mu.Unlock()
				return nil, err
			}
			part, err := c.openPart(id)
			if err != nil {
				c.mu.Unlock()
				return nil, err
			}
			d = &fetching{c: c, id: id, key: key, file: f, message: message, part: part,
				ended: make(chan struct{}), here: make([]bool, sealedfile.Chunks(f.GetSize()))}
			c.fetching[id] = d
			var run context.Context
			run, d.stop = context.WithCancel(context.WithoutCancel(ctx)) // another reader may stay longer
			go d.run(run)
		}
		if !d.left {
			d.readers++
			c.mu.Unlock()
			return d, nil
		}
		c.mu.Unlock()
		select {
		case <-d.ended:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// leave unregisters a reader, which must call it once. The last call stops the download.
func (d *fetching) leave() {
	d.c.mu.Lock()
	d.readers--
	d.left = d.readers == 0
	last := d.left
	d.c.mu.Unlock()
	if last {
		d.stop()
		<-d.ended
		d.part.Close()
	}
}

// wait returns once chunk i is on disk. Errors: that of the download, ctx's.
func (d *fetching) wait(ctx context.Context, i int) error {
	for {
		more := d.more.Watch()
		if d.has(i) {
			return nil
		}
		select {
		case <-more:
		case <-d.ended:
			if d.has(i) {
				return nil
			}
			return d.err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (d *fetching) has(i int) bool {
	d.c.mu.Lock()
	defer d.c.mu.Unlock()
	return d.here[i]
}

// streamReader reads the sealed chunks of a file in order, as they arrive.
type streamReader struct {
	ctx context.Context
	of  *fetching
	at  int64
}

func (a *streamReader) Read(p []byte) (int, error) {
	if err := a.of.wait(a.ctx, int(a.at/sealedfile.SealedSize)); err != nil {
		return 0, err
	}
	n, err := a.of.part.ReadAt(p[:min(int64(len(p)), sealedfile.SealedSize-a.at%sealedfile.SealedSize)], a.at)
	a.at += int64(n)
	if n > 0 {
		err = nil
	}
	return n, err
}

func (a *streamReader) Close() error {
	a.of.leave()
	return nil
}

// openPart opens or creates the file of a download. It goes through an os.Root because, on Windows, only such a
// file can be renamed while readers still have it open.
func (c *Attachments) openPart(id store.FileID) (*os.File, error) {
	root, err := os.OpenRoot(c.dir())
	if err != nil {
		return nil, err
	}
	defer root.Close()
	return root.OpenFile(filepath.Base(c.partPath(id)), os.O_RDWR|os.O_CREATE, 0o600)
}
