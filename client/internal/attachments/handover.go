package attachments

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/store"
)

// goneWithin is the remaining life below which a file is sent along with a repair, because the other device might not
// download it from the nodes in time.
const goneWithin = 7 * 24 * time.Hour

// Whole returns the complete files in the profile that wanted selects, each once, newest first. One that a history has
// brought is verified only when it is opened. Errors: those of the store.
func (c *Attachments) Whole(wanted func(StoredFile) bool) ([]StoredFile, error) {
	all, err := c.Stored()
	seen := map[store.FileID]bool{}
	return slices.DeleteFunc(all, func(f StoredFile) bool {
		if !f.Whole || seen[f.ID] || !wanted(f) {
			return true
		}
		seen[f.ID] = true
		return false
	}), err
}

// Expiring is Whole for the files that have expired on the nodes or soon will, and whose messages wanted selects.
func (c *Attachments) Expiring(wanted func(*store.Message) bool) ([]StoredFile, error) {
	selected := map[int64]bool{}
	if err := c.core.View(func(tx *store.Tx) error {
		tx.Search(store.Search{Files: true, Keep: func(m *store.Message) bool {
			selected[m.Seq] = wanted(m)
			return false
		}})
		return tx.Err()
	}); err != nil {
		return nil, err
	}
	soon := c.core.NowMS().Add(goneWithin)
	return c.Whole(func(f StoredFile) bool { return selected[f.Seq] && f.ExpiresAt <= soon })
}

// ReadSealed fills p from a sealed file, starting at offset at. Errors: those of the file system.
func (c *Attachments) ReadSealed(id store.FileID, p []byte, at int64) error {
	in, err := os.Open(c.path(id))
	if errors.Is(err, fs.ErrNotExist) {
		in, err = os.Open(c.partPath(id))
	}
	if err != nil {
		return onDisk("read file", err)
	}
	defer in.Close()
	_, err = in.ReadAt(p, at)
	return onDisk("read file", err)
}

// WriteSealed writes p to a sealed file at offset at. Open finds the data as if an earlier download had left it.
// It is durable after SyncSealed. Errors: Limited (the disk is full), others of the file system.
func (c *Attachments) WriteSealed(id store.FileID, p []byte, at int64) error {
	return c.withPart(id, func(part *os.File) error {
		_, err := part.WriteAt(p, at)
		return err
	})
}

// SyncSealed flushes to disk the data that WriteSealed wrote to a file. Errors: those of the file system.
func (c *Attachments) SyncSealed(id store.FileID) error {
	// A file of that name may be another one with the same key, so only an exact copy is dropped.
	if sameContents(c.path(id), c.partPath(id)) {
		return onDisk("keep file", os.Remove(c.partPath(id)))
	}
	return c.withPart(id, (*os.File).Sync)
}

func sameContents(a, b string) bool {
	var sizes [2]int64
	var sums [2][]byte
	for i, path := range []string{a, b} {
		info, err := os.Stat(path)
		if err != nil {
			return false
		}
		sizes[i] = info.Size()
	}
	if sizes[0] != sizes[1] {
		return false
	}
	for i, path := range []string{a, b} {
		in, err := os.Open(path)
		if err != nil {
			return false
		}
		h := sha256.New()
		_, err = io.Copy(h, in)
		if errors.Join(err, in.Close()) != nil {
			return false
		}
		sums[i] = h.Sum(nil)
	}
	return bytes.Equal(sums[0], sums[1])
}

func (c *Attachments) withPart(id store.FileID, do func(*os.File) error) error {
	if err := os.MkdirAll(c.dir(), 0o700); err != nil {
		return onDisk("keep file", err)
	}
	part, err := os.OpenFile(c.partPath(id), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return onDisk("keep file", err)
	}
	return onDisk("keep file", errors.Join(do(part), part.Close()))
}
