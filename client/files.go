package client

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"mime"
	"path/filepath"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/attachments"
	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Limits of the files of a message.
const (
	MaxFiles   = 32
	MaxPreview = 8_192 // bytes
)

// File is a file to send.
type File struct {
	Name string    // the name that recipients see; directories are removed
	Data io.Reader // the contents
	Size int64     // bytes, to reject a file that is too large or changes; 0: unknown
	Type string    // media type; "": derived from the name's extension

	Media
}

// Media describes a picture or a sound before it is downloaded. All fields are optional.
type Media struct {
	Width, Height int // pixels
	Duration      time.Duration
	Preview       []byte // a small JPEG, at most MaxPreview bytes
	Waveform      []byte // of a voice message: loudness, 64 values evenly spaced
}

// Attachment is a file attached to a message.
type Attachment struct {
	ID   string // the message's ID (its Ref if IDReused), a dot, and the file's position from 1
	Name string // safe to use as a file name
	Type string // media type, as declared by the sender
	Size uint64 // bytes
	Media

	// Downloaded reports whether the file was on this device when its message was read.
	Downloaded bool
	// ExpiresAt is when the nodes drop the file, as far as its sender knew. Afterwards it can be downloaded only from the
	// history backup.
	ExpiresAt time.Time
	// InBackup reports whether this device can download the file from the history backup. It is false if Downloaded is set.
	InBackup bool

	message Ref
	file    *bodyv1.Attachment
}

// Message returns the ID of the message that has the file.
func (a Attachment) Message() ident.MessageID { return a.message.ID }

// Ref returns the message that has the file.
func (a Attachment) Ref() Ref { return a.message }

// FileTransfer is the progress of an upload or download.
type FileTransfer struct {
	Message  ident.MessageID // the message that has the file
	Outgoing bool            // an upload
	Done     int64           // bytes
	Total    int64
}

// attachmentsOf returns the files of a message that was stored at a time.
func (c *Client) attachmentsOf(m *Message, storedAt unixms.Time, files []*bodyv1.Attachment) (out []Attachment) {
	var id fmt.Stringer = m.ID
	if m.IDReused {
		id = m.Ref()
	}
	for i, f := range files {
		out = append(out, Attachment{ID: fmt.Sprintf("%s.%d", id, i+1), Name: content.SafeName(f.GetName()),
			Type: f.GetMediaType(), Size: f.GetSize(), message: m.Ref(), file: f,
			Downloaded: c.files.Has(f), ExpiresAt: storedAt.Time().Add(content.Kept(f)),
			Media: Media{Width: int(f.GetWidth()), Height: int(f.GetHeight()),
				Duration: time.Duration(f.GetDurationMs()) * time.Millisecond,
				Preview:  f.GetPreview(), Waveform: f.GetWaveform()}})
	}
	return out
}

func (c *Client) checkFiles(m *Outgoing) error {
	const op = "send file"
	if n := len(m.Files) + len(m.Forward); n > MaxFiles {
		return fault.New(fault.Invalid, op, "%d files, want at most %d", n, MaxFiles)
	}
	if days := c.files.MostDays(); m.Keep != 0 && (m.Keep < time.Minute || m.Keep > time.Duration(days)*24*time.Hour) {
		return fault.New(fault.Invalid, op, "retention of %.3g days, want 1 minute to %d days (the limit "+
			"of this cluster)", m.Keep.Hours()/24, days)
	}
	for _, a := range m.Forward {
		if a.file == nil {
			return fault.New(fault.Invalid, op, "%q is not a file of a message, so it cannot be forwarded", a.Name)
		}
	}
	for _, f := range m.Files {
		switch limit := c.files.Limit(); {
		case f.Data == nil:
			return fault.New(fault.Invalid, op, "%q has no data", f.Name)
		case f.Size > limit:
			return attachments.TooLarge(f.Name, limit)
		case len(f.Preview) > MaxPreview || len(f.Waveform) > content.MaxWaveform:
			return fault.New(fault.Invalid, op, "the preview of %q is too large", f.Name)
		}
	}
	return nil
}

// mediaTypes holds the types that package mime lacks on some systems, or reports as audio.
var mediaTypes = map[string]string{".webm": "video/webm", ".mov": "video/quicktime", ".heic": "image/heic",
	".m4a": "audio/mp4"}

// sealFiles encrypts a message's files and stores them in the profile. Forwarded ones get an upload of their own, because an
// upload ends with its message.
func (c *Client) sealFiles(ctx context.Context, m *Outgoing) (taken []attachments.SealedFile, err error) {
	take := func(t attachments.SealedFile) {
		t.SetLife(m.Keep)
		if m.Keep == 0 && m.wait > 0 {
			c.files.Prolong(&t, m.wait)
		}
		taken = append(taken, t)
		m.files = append(m.files, t.File)
	}
	for _, f := range m.Files {
		t, err := c.sealFile(ctx, f)
		if err != nil {
			c.files.Forget(taken)
			return nil, err
		}
		take(t)
	}
	for _, a := range m.Forward {
		t, err := c.files.Reseal(ctx, a.message.ID, a.file)
		if err != nil {
			c.files.Forget(taken)
			return nil, err
		}
		take(t)
	}
	return taken, nil
}

func (c *Client) sealFile(ctx context.Context, f File) (attachments.SealedFile, error) {
	extension := strings.ToLower(filepath.Ext(f.Name))
	kind := cmp.Or(f.Type, mediaTypes[extension], mime.TypeByExtension(extension))
	t, err := c.files.Seal(ctx, f.Data, &bodyv1.Attachment{Name: content.SafeName(f.Name), MediaType: kind,
		Width: uint32(f.Width), Height: uint32(f.Height), DurationMs: uint32(f.Duration.Milliseconds()),
		Preview: f.Preview, Waveform: f.Waveform})
	if err == nil && f.Size != 0 && t.File.GetSize() != uint64(f.Size) {
		c.files.Forget([]attachments.SealedFile{t})
		return t, fault.New(fault.Invalid, "send file", "%q changed while it was read: it had %d bytes, then %d",
			f.Name, f.Size, t.File.GetSize())
	}
	return t, err
}

// scheduledFile returns the reference with which a scheduled message takes over a file of its note. It states the life that the
// file has left.
func (c *Client) scheduledFile(a Attachment) *bodyv1.Attachment {
	f := proto.CloneOf(a.file)
	f.KeepSeconds = uint32(max(1, a.ExpiresAt.Sub(c.core.Net.Now())/time.Second))
	return f
}

// OpenAttachment returns the contents of a file, which the caller must close. If the file is not on this
// device, it is downloaded as it is read, until ctx ends; that needs Run. Every chunk is authenticated, and
// io.EOF is returned only if the whole file is intact. Errors, also from Read: NotFound (no node has it any
// more), Corrupt, Limited (the disk is full), Unavailable.
func (c *Client) OpenAttachment(ctx context.Context, a Attachment) (io.ReadCloser, error) {
	return c.files.Open(ctx, a.message.ID, a.file)
}

// SaveAttachment writes a file into a directory and returns its path. The name appears only once the file is
// complete. If the name is taken, a number is added. Errors: those of OpenAttachment; NotFound and Denied
// also for the directory.
func (c *Client) SaveAttachment(ctx context.Context, a Attachment, dir string) (path string, err error) {
	return c.files.Save(ctx, a.message.ID, a.file, dir)
}

// FileTransfers returns the uploads and downloads in progress.
func (c *Client) FileTransfers() (out []FileTransfer) {
	for _, m := range c.files.Moving() {
		out = append(out, FileTransfer(m))
	}
	return out
}

// FileLimit returns the cluster's maximum file size in bytes.
func (c *Client) FileLimit() int64 { return c.files.Limit() }

// HasAttachment reports whether a file is on this device, so that opening it needs no network.
func (c *Client) HasAttachment(ctx context.Context, a Attachment) bool {
	return c.files.IsLocal(ctx, a.file)
}

// SeekAttachment is like OpenAttachment, but downloads the whole file first and returns a reader that can
// seek. Errors: as for OpenAttachment.
func (c *Client) SeekAttachment(ctx context.Context, a Attachment) (io.ReadSeekCloser, error) {
	return c.files.OpenSeeker(ctx, a.message.ID, a.file)
}
