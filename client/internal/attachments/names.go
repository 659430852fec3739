package attachments

import (
	"context"
	"io"
	"os"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/safefile"
	"github.com/starling-swarm/starling/internal/sealedfile"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Every reader of a message knows the keys of its files, and can send other bytes under one of them. So a key
// does not identify a file; only the whole reference does, because only the sender can write to its mailboxes.
//
// Downloads are named by the reference. The first complete file of a key takes the key's name, which sent files
// and histories use, and any further one keeps the name of its reference. A file under a key's name is verified
// before it is used for a reference.

func keyOf(f *bodyv1.Attachment) private.Key { return private.KeyOf([private.Size]byte(f.GetKey())) }

// idOf returns the name of a key.
func idOf(key private.Key) store.FileID {
	k := key.Reveal()
	return content.KeyName(k[:])
}

// referenceOf returns the name of a reference.
func referenceOf(f *bodyv1.Attachment) store.FileID { return content.ReferenceName(f) }

// sealedSize returns the bytes that a file of size bytes takes in the profile.
func sealedSize(size uint64) int64 {
	last := sealedfile.Chunks(size) - 1
	return int64(last)*sealedfile.SealedSize + int64(sealedfile.Length(size, last))
}

// Has reports whether the profile seems to have the whole file of f. Unlike IsLocal it reads nothing.
func (c *Attachments) Has(f *bodyv1.Attachment) bool {
	id, size := idOf(keyOf(f)), sealedSize(f.GetSize())
	return hasSize(c.path(id), size) || hasSize(c.path(referenceOf(f)), size) || hasSize(c.partPath(id), size)
}

func hasSize(path string, size int64) bool {
	info, err := os.Stat(path)
	return err == nil && info.Size() == size
}

// locate returns the path of the complete file of f, or "" if the profile has none.
func (c *Attachments) locate(ctx context.Context, f *bodyv1.Attachment) string {
	ref, id := referenceOf(f), idOf(keyOf(f))
	c.mu.Lock()
	known := c.holders[id] == ref
	c.mu.Unlock()
	switch {
	case exists(c.path(ref)):
		return c.path(ref)
	case known && exists(c.path(id)):
		return c.path(id)
	case matches(ctx, c.path(id), f):
		c.mu.Lock()
		c.holders[id] = ref
		c.mu.Unlock()
		return c.path(id)
	case matches(ctx, c.partPath(id), f): // received with a history
		if path, err := c.complete(c.partPath(id), f); err == nil {
			return path
		} else if exists(c.partPath(id)) {
			return c.partPath(id)
		}
		return c.locate(ctx, f) // another reader has just renamed it
	}
	return ""
}

// complete gives the finished file of f its final name, and returns the path.
func (c *Attachments) complete(from string, f *bodyv1.Attachment) (string, error) {
	ref, id := referenceOf(f), idOf(keyOf(f))
	c.naming.Lock()
	defer c.naming.Unlock()
	if exists(c.path(id)) {
		return c.path(ref), safefile.Rename(from, c.path(ref))
	}
	c.mu.Lock()
	c.holders[id] = ref
	c.mu.Unlock()
	return c.path(id), safefile.Rename(from, c.path(id))
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// matches reports whether path holds exactly the file that f describes.
func matches(ctx context.Context, path string, f *bodyv1.Attachment) bool {
	in, err := os.Open(path)
	if err != nil {
		return false
	}
	defer in.Close()
	if info, err := in.Stat(); err != nil || info.Size() != sealedSize(f.GetSize()) {
		return false
	}
	_, err = io.Copy(io.Discard, reader{ctx, sealedfile.NewReader(keyOf(f), f.GetSize(), [32]byte(f.GetDigest()), in)})
	return err == nil
}
