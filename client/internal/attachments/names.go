package attachments

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"io"
	"os"
	"slices"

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

const (
	labelID        = "starling/v1/file-name\x00"
	labelReference = "starling/v1/file-reference\x00"
)

func keyOf(f *bodyv1.Attachment) private.Key { return private.KeyOf([private.Size]byte(f.GetKey())) }

// idOf returns the name of a key.
func idOf(key private.Key) store.FileID {
	k := key.Reveal()
	sum := sha256.Sum256(append([]byte(labelID), k[:]...))
	return store.FileID(sum[:16])
}

// referenceOf returns the name of a reference.
func referenceOf(f *bodyv1.Attachment) store.FileID {
	b := binary.BigEndian.AppendUint64(slices.Concat([]byte(labelReference), f.GetKey(), f.GetDigest()), f.GetSize())
	sum := sha256.Sum256(append(b, slices.Concat(f.GetMailboxes()...)...))
	return store.FileID(sum[:16])
}

// namesOf returns both names that the file of f can have, that of the reference first.
func namesOf(f *bodyv1.Attachment) [2]store.FileID {
	return [2]store.FileID{referenceOf(f), idOf(keyOf(f))}
}

func sealedSize(f *bodyv1.Attachment) int64 {
	last := sealedfile.Chunks(f.GetSize()) - 1
	return int64(last)*sealedfile.SealedSize + int64(sealedfile.Length(f.GetSize(), last))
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
	if info, err := in.Stat(); err != nil || info.Size() != sealedSize(f) {
		return false
	}
	_, err = io.Copy(io.Discard, reader{ctx, sealedfile.NewReader(keyOf(f), f.GetSize(), [32]byte(f.GetDigest()), in)})
	return err == nil
}
