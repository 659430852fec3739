package client

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Another program can open only an unencrypted copy of a file, and does not say when it is done with it.

const (
	// copyLife is how long a temporary copy stays while its message does.
	copyLife = 24 * time.Hour
	// copyPrefix begins the name of a copy's directory.
	copyPrefix = "starling-"
)

// A temporaryCopy is a directory with one unencrypted file.
type temporaryCopy struct {
	Dir     string          `json:"dir"`
	Author  ident.AccountID `json:"author"`
	Message ident.MessageID `json:"message"`
	Until   unixms.Time     `json:"until"`
	// Saved is when the file was last written, in Unix nanoseconds, or 0 while it is incomplete.
	Saved int64 `json:"saved"`
}

// CopyAttachment is SaveAttachment for a file that another program is to open. It writes to a new directory in tempDir, or in the
// default one if that is "". The copy is erased when its message is gone, or else after a day, by whichever Client then runs on the
// profile. It stays if the user has changed it. Errors: those of SaveAttachment; NotFound and Denied also for tempDir.
func (c *Client) CopyAttachment(ctx context.Context, a Attachment, tempDir string) (path string, err error) {
	dir, err := os.MkdirTemp(tempDir, copyPrefix)
	if err == nil {
		dir, err = filepath.Abs(dir)
	}
	if err != nil {
		return "", fault.Wrap(fault.Denied, "create a temporary directory", err)
	}
	// Recording it first leaves nothing behind if the process is killed.
	made := temporaryCopy{Dir: dir, Author: a.message.Author, Message: a.message.ID, Until: c.core.NowMS().Add(copyLife)}
	if err := c.recordCopy(made); err != nil {
		return "", errors.Join(err, os.Remove(dir))
	}
	if path, err = c.SaveAttachment(ctx, a, dir); err != nil {
		return "", err
	}
	info, err := os.Stat(path)
	if err != nil {
		return "", fault.Wrap(fault.NotFound, "copy file", err)
	}
	made.Saved = info.ModTime().UnixNano()
	return path, c.recordCopy(made)
}

func (c *Client) recordCopy(made temporaryCopy) error {
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		metaCopy.For(filepath.Base(made.Dir)).Set(tx, made)
		fx.Then(c.core.Wake)
		return tx.Err()
	})
}

// due returns when the copy is erased.
func (t temporaryCopy) due(tx *store.Tx) unixms.Time {
	m, ok := tx.MessageOf(t.Author, t.Message)
	switch {
	case !ok || m.Deleted:
		return 0
	case m.ExpiresAt != 0:
		return min(t.Until, m.ExpiresAt)
	}
	return t.Until
}

// copiesDue returns when eraseCopies has work.
func copiesDue(tx *store.Tx) (first unixms.Time, ok bool) {
	for _, name := range metaCopy.Suffixes(tx) {
		if due := metaCopy.For(name).Get(tx).due(tx); !ok || due < first {
			first, ok = due, true
		}
	}
	return first, ok
}

// eraseCopies erases the temporary copies that are due.
func (c *Client) eraseCopies(context.Context) error { return c.eraseCopiesDueBy(c.core.NowMS()) }

// EraseCopies erases all copies that CopyAttachment has made. Call it before the profile is removed.
func (c *Client) EraseCopies() error { return c.eraseCopiesDueBy(store.Held) }

func (c *Client) eraseCopiesDueBy(by unixms.Time) (failed error) {
	if len(core.Load(c.core, metaCopy.Suffixes)) == 0 {
		return nil
	}
	err := c.core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
		for _, name := range metaCopy.Suffixes(tx) {
			made := metaCopy.For(name).Get(tx)
			if made.due(tx) > by {
				continue
			}
			if err := made.erase(); err != nil { // Windows keeps a file that is open
				failed = errors.Join(failed, err)
				continue
			}
			metaCopy.For(name).Drop(tx)
		}
		return tx.Err()
	})
	return errors.Join(failed, err)
}

// erase removes the copy, and its directory if that is then empty. What the user has saved there stays.
func (t temporaryCopy) erase() error {
	info, err := os.Lstat(t.Dir)
	if err != nil || !info.IsDir() || !strings.HasPrefix(info.Name(), copyPrefix) {
		return nil // it is gone, or the profile has come from another machine
	}
	entries, err := os.ReadDir(t.Dir)
	if err != nil {
		return nil // another user has made a directory of that name
	}
	for _, entry := range entries {
		if info, err := entry.Info(); err != nil || t.Saved != 0 && info.ModTime().UnixNano() != t.Saved {
			continue
		}
		if err := os.Remove(filepath.Join(t.Dir, entry.Name())); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fault.Wrap(fault.Internal, "erase opened file", err)
		}
	}
	_ = os.Remove(t.Dir) // it fails unless it is empty
	return nil
}
