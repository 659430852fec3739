package attachments

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"io"
	"os"
	"path/filepath"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/safefile"
	"github.com/starling-swarm/starling/internal/sealedfile"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// A one-time mailbox holds at most maxShare bytes of a file, and less if the quota requires. The shares of a
// large file are stored in different swarms, in parallel.
const (
	maxShare = 16 << 20
	// chunksPerBox is the minimum number of chunks that justifies setting up another mailbox and its circuit.
	chunksPerBox = 16
	usualQuota   = 32 << 20
)

// SealedFile is a file that Seal has encrypted into the profile.
type SealedFile struct {
	File *bodyv1.Attachment
	row  store.SentFile
}

// Limit returns the maximum file size in bytes.
func (c *Attachments) Limit() int64 {
	return int64(min(c.core.Net.Directory().FileBytes(), sealedfile.MaxSize))
}

func (c *Attachments) params() (p directory.Params) {
	if d := c.core.Net.Directory(); d != nil {
		p = d.Params
	}
	return p
}

// TooLarge returns the error for a file that exceeds Limit.
func TooLarge(name string, limit int64) error {
	return fault.New(fault.Invalid, "send file",
		"%q is larger than %d bytes (%.4g MiB), the limit of this cluster",
		name, limit, float64(limit)/(1<<20)).Because(reason.FileTooLarge, "file", name, "limit", limit>>20)
}

// Seal encrypts a file into the profile and syncs it to disk. to describes the file; Seal fills in its
// mailboxes, key, digest, size and life. Errors: Invalid (it is too large), Limited (the disk is full), those of r,
// ctx's.
func (c *Attachments) Seal(ctx context.Context, r io.Reader, to *bodyv1.Attachment) (SealedFile, error) {
	return c.seal(ctx, r, to, c.Limit())
}

// Reseal is Seal for a new upload of a message's file. It leaves the limit to the nodes, because this device may not know yet
// that it was raised. Errors: those of Open and Seal.
func (c *Attachments) Reseal(ctx context.Context, message ident.MessageID, f *bodyv1.Attachment) (SealedFile, error) {
	r, err := c.Open(ctx, message, f)
	if err != nil {
		return SealedFile{}, err
	}
	defer r.Close()
	fresh := proto.CloneOf(f)
	fresh.Mailboxes = nil
	return c.seal(ctx, r, fresh, sealedfile.MaxSize)
}

// Uploads reports whether this device has uploaded each of the files, or will.
func Uploads(tx *store.Tx, files []*bodyv1.Attachment) bool {
	for _, f := range files {
		if _, ok := tx.SentFile(idOf(keyOf(f))); !ok {
			return false
		}
	}
	return true
}

func (c *Attachments) seal(ctx context.Context, r io.Reader, to *bodyv1.Attachment, limit int64) (t SealedFile, err error) {
	const op = "send file"
	key, err := private.Draw(rand.Reader)
	if err != nil {
		return t, err
	}
	id := idOf(key)
	if err := os.MkdirAll(c.dir(), 0o700); err != nil {
		return t, onDisk(op, err)
	}
	f, err := os.CreateTemp(c.dir(), partPrefix)
	if err != nil {
		return t, onDisk(op, err)
	}
	defer func() {
		f.Close()
		if err != nil {
			os.Remove(f.Name())
		}
	}()
	w := sealedfile.NewWriter(key, f)
	n, err := io.Copy(w, io.LimitReader(reader{ctx, r}, limit+1))
	if err != nil {
		return t, onDisk(op, err)
	}
	if n > limit {
		return t, TooLarge(to.GetName(), limit)
	}
	size, digest, err := w.Finish()
	if err == nil {
		err = f.Sync()
	}
	if err == nil {
		err = f.Close() // Windows does not rename an open file
	}
	if err == nil {
		c.mu.Lock()
		c.unattached[id] = true
		c.mu.Unlock()
		err = safefile.Rename(f.Name(), c.path(id))
	}
	if err != nil {
		return t, onDisk(op, err)
	}
	t.row = store.SentFile{ID: id, Size: size, Mailboxes: c.mailboxesFor(size)}
	rand.Read(t.row.Seed[:])
	k := key.Reveal()
	to.Key, to.Digest, to.Size, to.KeepSeconds = k[:], digest[:], size, seconds(c.usualLife())
	for i := range t.row.Mailboxes {
		m := sealedfile.MailboxKey(private.KeyOf(t.row.Seed), i).Public()
		to.Mailboxes = append(to.Mailboxes, m[:])
	}
	t.File = to
	return t, nil
}

// mailboxesFor returns how many mailboxes a file of size bytes is spread over.
func (c *Attachments) mailboxesFor(size uint64) int {
	share := max(int(c.Share()/sealedfile.SealedSize), 1)
	chunks := sealedfile.Chunks(size)
	return max((chunks+share-1)/share, min(chunks/chunksPerBox, sealedfile.Stripe), 1)
}

// Share returns how many bytes of files a one-time mailbox can take.
func (c *Attachments) Share() uint64 {
	quota := c.params().QuotaBytes // all defaults exceed maxShare
	if quota == 0 {
		quota = usualQuota
	}
	return min(maxShare, quota*3/4)
}

// reader is an io.Reader that fails once its context ends.
type reader struct {
	ctx context.Context
	io.Reader
}

func (r reader) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	return r.Reader.Read(p)
}

// Attach holds an outgoing message until its files are uploaded: both the newly sealed ones in taken and those
// that were uploaded for its first attempt, or with its note if it was scheduled.
func (c *Attachments) Attach(tx *store.Tx, fx *core.Effects, message ident.MessageID, taken []SealedFile,
	files []*bodyv1.Attachment) {
	for _, t := range taken {
		tx.AddSentFile(t.row)
	}
	for _, f := range files {
		sent, ok := tx.SentFile(idOf(keyOf(f)))
		if !ok {
			continue
		}
		if sent.StoredAt != 0 { // an admin may have deleted it since
			c.verifyAgain(tx, sent)
		}
		tx.UseSentFile(sent.ID, message)
	}
	fx.Then(func() {
		c.release(taken)
		c.Wake()
	})
}

// release ends the protection of newly sealed files from a sweep.
func (c *Attachments) release(files []SealedFile) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range files {
		delete(c.unattached, t.row.ID)
	}
}

// Forget removes sealed files that were not attached to a message.
func (c *Attachments) Forget(files []SealedFile) {
	for _, t := range files {
		os.Remove(c.path(t.row.ID))
	}
	c.release(files)
}

// partPrefix is the name prefix of incomplete files.
const partPrefix = "part-"

// partPath returns the path of a file during its download.
func (c *Attachments) partPath(id store.FileID) string {
	return filepath.Join(c.dir(), partPrefix+hex.EncodeToString(id[:]))
}
