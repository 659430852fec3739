package attachments

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/safefile"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Save writes a message's file into dir under its name, and returns the path. The name appears only once the
// whole file is verified and on disk. An existing file is never replaced: the new name gets a number. Errors:
// those of Open; Denied and NotFound for the directory.
func (c *Attachments) Save(ctx context.Context, message ident.MessageID, f *bodyv1.Attachment,
	dir string) (path string, err error) {
	const op = "save file"
	// Download into the profile first, so that a crash meanwhile leaves nothing in dir.
	if err := c.await(ctx, message, f); err != nil {
		return "", err
	}
	in, err := c.Open(ctx, message, f)
	if err != nil {
		return "", err
	}
	defer in.Close()
	out, err := os.OpenFile(filepath.Join(dir, ".starling-"+rand.Text()+".part"),
		os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644) // less the umask
	if err != nil {
		return "", onDisk(op, err)
	}
	defer os.Remove(out.Name())
	_, err = io.Copy(out, reader{ctx, in})
	if err == nil {
		err = out.Sync()
	}
	if err := errors.Join(err, out.Close()); err != nil {
		return "", onDisk(op, err)
	}
	name := content.SafeName(f.GetName())
	ending := filepath.Ext(name)
	for n := 1; ; n++ {
		path = filepath.Join(dir, name)
		if n > 1 {
			path = filepath.Join(dir, fmt.Sprintf("%s (%d)%s", strings.TrimSuffix(name, ending), n, ending))
		}
		if err = giveName(out.Name(), path); !errors.Is(err, os.ErrExist) {
			break
		}
	}
	if err == nil {
		err = safefile.SyncDir(dir)
	}
	return path, onDisk(op, err)
}

// giveName links or renames from to to, unless to exists.
func giveName(from, to string) error {
	err := os.Link(from, to)
	if err == nil || errors.Is(err, os.ErrExist) {
		return err
	}
	// The file system has no hard links.
	if _, err := os.Lstat(to); !errors.Is(err, os.ErrNotExist) {
		return cmp.Or(err, os.ErrExist)
	}
	return os.Rename(from, to)
}
