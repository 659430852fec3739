package attachments

import (
	"context"
	"encoding/hex"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Files that no message refers to are unreadable, as their keys went with the messages. Purge removes them after a
// deletion, and a sweep finds the rest every sweepEvery. It keeps an incomplete file for sweepAfter, because a history
// may bring it before its message.
const (
	sweepEvery = 24 * time.Hour
	sweepAfter = time.Hour
)

// Purge removes the files that were freed or have lost their last message. It looks at no others. Errors: those of
// the store.
func (c *Attachments) Purge() error {
	var released []store.FileNames
	err := c.core.View(func(tx *store.Tx) error {
		released = tx.ReleasedFiles()
		return tx.Err()
	})
	if err != nil || len(released) == 0 {
		return err
	}
	users := make([]int, len(released))
	for i, f := range released {
		if users[i], err = c.removeIfUnused(f); err != nil {
			return err
		}
	}
	return c.core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
		for i, f := range released {
			if len(tx.KeptFilesNamed(f.Name)) >= users[i] { // otherwise it was released again meanwhile
				tx.ForgetReleased(f)
			}
		}
		return tx.Err()
	})
}

// removeIfUnused removes a file under each of its names that no message needs, and returns how many messages have its
// key. Errors: those of the store.
func (c *Attachments) removeIfUnused(f store.FileNames) (int, error) {
	var users []store.MessageFile
	if err := c.core.View(func(tx *store.Tx) error {
		users = tx.KeptFilesNamed(f.Name)
		return tx.Err()
	}); err != nil {
		return 0, err
	}
	var unused []store.FileID
	if len(users) == 0 {
		unused = append(unused, f.Name)
	}
	if !slices.ContainsFunc(users, func(u store.MessageFile) bool { return u.Reference == f.Reference }) {
		unused = append(unused, f.Reference)
	}
	for _, id := range unused {
		os.Remove(c.path(id)) // after an error a sweep retries
		os.Remove(c.partPath(id))
	}
	return len(users), nil
}

// listing returns the names in the directory of files. It does not look at the files, which is slow in a browser.
func (c *Attachments) listing() []string {
	dir, err := os.Open(c.dir())
	if err != nil {
		return nil
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(0) // those that were read are valid
	return names
}

// SweepDue returns when Sweep is to run: at the start, and then every sweepEvery.
func (c *Attachments) SweepDue(*store.Tx) (unixms.Time, bool) {
	return unixms.Time(c.sweptAt.Load()).Add(sweepEvery), true
}

// Sweep removes the sealed files that no message refers to. Errors: those of the store.
func (c *Attachments) Sweep(context.Context) error {
	c.sweptAt.Store(int64(c.core.NowMS()))
	all := c.listing()
	if len(all) == 0 {
		return nil
	}
	used := map[string]bool{}
	c.mu.Lock()
	for id := range c.unattached {
		used[hex.EncodeToString(id[:])] = true
	}
	c.mu.Unlock()
	err := c.core.View(func(tx *store.Tx) error {
		for _, f := range tx.KeptFiles() {
			used[hex.EncodeToString(f.Name[:])] = true
			used[hex.EncodeToString(f.Reference[:])] = true
		}
		return tx.Err()
	})
	if err != nil {
		return err
	}
	for _, entry := range all {
		name, incomplete := strings.CutPrefix(entry, partPrefix)
		if used[name] {
			continue
		}
		path := filepath.Join(c.dir(), entry)
		if info, err := os.Stat(path); err == nil && (!incomplete || time.Since(info.ModTime()) > sweepAfter) {
			os.Remove(path)
		}
	}
	return nil
}
