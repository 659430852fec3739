package attachments

import (
	"context"
	"io"
	"os"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/sealedfile"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// IsLocal reports whether the whole file is on this device.
func (c *Attachments) IsLocal(ctx context.Context, f *bodyv1.Attachment) bool {
	return c.locate(ctx, f) != ""
}

// OpenSeeker implements client.Client.SeekAttachment.
func (c *Attachments) OpenSeeker(ctx context.Context, message ident.MessageID,
	f *bodyv1.Attachment) (io.ReadSeekCloser, error) {
	if !c.IsLocal(ctx, f) {
		in, err := c.Open(ctx, message, f)
		if err != nil {
			return nil, err
		}
		_, err = io.Copy(io.Discard, in)
		in.Close()
		if err != nil {
			return nil, err
		}
		// A download that has other readers may not have given the file its final name yet.
		if err := c.await(ctx, message, f); err != nil {
			return nil, err
		}
	}
	in, err := os.Open(c.locate(ctx, f))
	if err != nil {
		return nil, onDisk("open file", err)
	}
	return struct {
		io.ReadSeeker
		io.Closer
	}{sealedfile.NewSeeker(keyOf(f), f.GetSize(), in), in}, nil
}
