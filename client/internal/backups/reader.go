package backups

import (
	"context"
	"errors"
	"io"

	"github.com/starling-swarm/starling/client/internal/attachments"
	"github.com/starling-swarm/starling/client/internal/catalog"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

var errNoFile = fault.New(fault.NotFound, "read file from backup", "the backup does not have it")

// OpenFile returns a reader of a sealed file in the backup, for a download whose file has expired. It changes nothing, so it
// need not wait for a round. Errors, also of reading: NotFound, Denied, Unavailable, ctx's.
func (b *Backups) OpenFile(ctx context.Context, reference store.FileID) (io.ReaderAt, error) {
	r, err := b.newRound()
	if err != nil {
		return nil, err
	}
	if !r.Summary.On && b.untilDue() > 0 {
		return nil, errNoFile
	}
	read, err := b.read(ctx, r.Summary.Switched)
	if err != nil {
		return nil, err
	}
	r.Index = read.found.Index
	if err := r.readPages(ctx); err != nil {
		return nil, err
	}
	f := &fileReader{ctx: ctx, round: r, extents: map[int64]catalog.Entry{}}
	for _, e := range r.entries(catalog.Extent) {
		if e.Subject == reference {
			f.extents[e.From] = e
		}
	}
	return f, nil
}

// HasFile reports whether the backup had all of a message's file when this device last read its pages.
func (b *Backups) HasFile(tx *store.Tx, f *bodyv1.Attachment) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.fileBytes == nil {
		b.fileBytes = map[store.FileID]int64{}
		for _, page := range store.ValuesUnder(tx, metaBackupPage) {
			entries, _ := catalog.DecodePage(page) // a round replaces a damaged one
			for _, e := range entries {
				if e.Kind == catalog.Extent {
					b.fileBytes[e.Subject] += e.To - e.From
				}
			}
		}
	}
	reference, size := attachments.Identify(f)
	return b.fileBytes[reference] == size
}

// A fileReader reads a file's extents, and keeps the last. It is not safe for concurrent use.
type fileReader struct {
	ctx     context.Context
	round   *round
	extents map[int64]catalog.Entry // by offset

	from int64
	data []byte
}

func (f *fileReader) ReadAt(p []byte, at int64) (n int, err error) {
	for n < len(p) {
		next := at + int64(n)
		e, ok := f.extents[next-next%catalog.ExtentSize]
		if !ok || next >= e.To {
			return n, errNoFile
		}
		if f.data == nil || f.from != e.From {
			data, err := f.round.get(f.ctx, e.Object)
			if errors.Is(err, errLost) {
				return n, errNoFile
			} else if err != nil {
				return n, err
			}
			f.from, f.data = e.From, data
		}
		n += copy(p[n:], f.data[next-f.from:])
	}
	return n, nil
}
