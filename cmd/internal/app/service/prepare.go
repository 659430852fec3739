package service

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/media"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/scratch"
	"github.com/starling-swarm/starling/internal/text/input"
)

// A ConsentError is returned to a user interface instead of sending files whose metadata cannot be removed. If
// the user agrees, the interface repeats the operation with WithConsent. It has one line for each file.
type ConsentError string

func (e ConsentError) Error() string { return string(e) }

type consentKey struct{}

// WithConsent returns a context whose operations return no ConsentError.
func WithConsent(ctx context.Context) context.Context {
	return context.WithValue(ctx, consentKey{}, true)
}

type thumbnailKey struct{}

// WithThumbnails returns a context in which the files of a message get previews of small pictures, in the same order.
// An empty one is ignored. The client has no video decoder, and in a browser it decodes a photo slowly.
func WithThumbnails(ctx context.Context, pictures [][]byte) context.Context {
	return context.WithValue(ctx, thumbnailKey{}, pictures)
}

// A fileSet prepares the files of one message. It holds at most one of them in memory at a time.
type fileSet struct {
	s       *Service
	limit   int64 // bytes of the largest file that can be sent
	named   bool  // the user has typed the file's name
	files   []client.File
	closers []io.Closer

	unclean      []string         // why files keep their metadata
	asked        []*reason.Reason // the same for the graphical client
	uncleanNames []string         // the names of those files, quoted
}

// add appends a file. The result is valid until the next call.
func (set *fileSet) add(file client.File, data io.ReadCloser) *client.File {
	file.Data = data
	set.files, set.closers = append(set.files, file), append(set.closers, data)
	return &set.files[len(set.files)-1]
}

func (set *fileSet) close() {
	for _, c := range set.closers {
		_ = c.Close()
	}
}

func (s *Service) newSpool(limit int64) *scratch.Spool {
	spool := &scratch.Spool{Max: limit}
	if s.sess != nil {
		spool.Dir = s.sess.ProfileDir()
	}
	return spool
}

// spool copies data into a spool of at most limit bytes, and makes that the file's contents.
func (set *fileSet) spool(file *client.File, data io.Reader, limit int64) (*scratch.Spool, error) {
	spool := set.s.newSpool(limit)
	set.closers = append(set.closers, spool)
	_, err := io.Copy(spool, data)
	file.Data, file.Size = spool, spool.Size()
	return spool, err
}

// readWhole is input.ReadAll, but measures a stream of unknown size before it takes memory for it.
func (s *Service) readWhole(r io.Reader, size, limit int64) ([]byte, error) {
	if size == 0 {
		spool := s.newSpool(limit + 1)
		defer spool.Close()
		if _, err := io.Copy(spool, io.LimitReader(r, limit+1)); err != nil {
			return nil, err
		}
		r, size = spool, spool.Size()
	}
	return input.ReadAll(r, size, limit)
}

// consent asks the user before files with metadata are sent.
func (set *fileSet) consent(ctx context.Context) error {
	reasons := strings.Join(set.unclean, "\n")
	switch {
	case reasons == "" || ctx.Value(consentKey{}) != nil:
		return nil
	case set.s.interactive:
		return fault.Wrap(fault.Invalid, "", ConsentError(reasons)).Because(reason.Several, "lines", set.asked)
	}
	for _, reason := range set.unclean {
		set.s.ui.Warn("%s", reason)
	}
	return set.s.ui.Permit("Send " + strings.Join(set.uncleanNames, ", ") + " with metadata that can include a location?")
}

// prepare removes a file's metadata unless original is set, and adds the preview of a picture.
func (set *fileSet) prepare(file *client.File, original bool) error {
	in := bufio.NewReader(file.Data)
	head, err := in.Peek(media.HeadSize)
	file.Data = in
	if err != nil && err != io.EOF {
		return err
	}
	isPicture, unsupported := media.IsPicture(head), media.Unsupported(head)
	isDocument := media.IsDocument(head) && !original
	if !isPicture && !isDocument && !media.IsContainer(head) {
		if unsupported != "" && !original {
			set.keepsMetadata(file, "it is "+unsupported)
		}
		return nil
	}
	// The client may learn of a higher limit before it sends, and would then accept the file uncleaned.
	tooLarge := fault.New(fault.Invalid, "send file", "%q is larger than %d bytes (%s), the limit of this cluster",
		file.Name, set.limit, humanize.IBytes(uint64(set.limit))).
		Because(reason.FileTooLarge, "file", file.Name, "limit", set.limit>>20)
	if file.Size > set.limit {
		return tooLarge
	}
	spool, err := set.spool(file, io.LimitReader(in, set.limit+1), set.limit+1)
	if err != nil {
		return err
	}
	if file.Size > set.limit {
		return tooLarge
	}
	var found []string
	switch {
	case isPicture:
		found, err = set.cleanPicture(file, spool, original)
	case isDocument:
		err = media.CheckDocument(spool, file.Size)
	default:
		found, err = set.scrub(file, spool, original)
	}
	switch f, invalid := errors.AsType[*fault.Error](err); {
	case invalid && f.Kind == fault.Invalid && original:
	case invalid && f.Kind == fault.Invalid && isPicture:
		return cli.Fail("send "+render.Printable(file.Name)+
			": cannot remove its metadata ("+set.s.param("original")+" sends it unchanged)", err)
	case invalid && f.Kind == fault.Invalid:
		set.keepsMetadata(file, f.Detail)
	case err != nil:
		return err
	case original && found != nil:
		set.s.ui.Warn("%s is sent with its metadata: %s", render.Printable(file.Name), strings.Join(found, ", "))
	}
	if !original && !isDocument {
		set.dropTimeFromName(file)
	}
	return nil
}

// dropTimeFromName replaces a name that a camera or recorder has made of the time.
func (set *fileSet) dropTimeFromName(file *client.File) {
	if !set.named {
		file.Name = media.NameWithoutTime(file.Name)
	}
}

func (set *fileSet) keepsMetadata(file *client.File, why string) {
	set.unclean = append(set.unclean, render.Printable(file.Name)+
		": its metadata (location, time, camera) cannot be removed: "+why)
	set.uncleanNames = append(set.uncleanNames, render.Quote(file.Name))
	set.asked = append(set.asked, reason.Of(reason.KeepsMetadata, "file", file.Name))
}

func (set *fileSet) cleanPicture(file *client.File, in *scratch.Spool, original bool) ([]string, error) {
	b, err := input.ReadAll(io.NewSectionReader(in, 0, file.Size), file.Size, media.MaxPicture)
	if err != nil {
		return nil, err
	}
	if file.Preview == nil {
		file.Width, file.Height, file.Preview = media.Preview(b, media.MaxPixels)
	} else {
		file.Width, file.Height, _ = media.Preview(b, 0)
	}
	clean, err := media.Clean(b)
	if err == nil && !original {
		_, err = set.spool(file, bytes.NewReader(clean.Data), int64(len(clean.Data)))
	}
	return clean.Found, err
}

func (set *fileSet) scrub(file *client.File, in *scratch.Spool, original bool) ([]string, error) {
	clean, err := media.Scrub(in, file.Size)
	if err == nil && !original {
		file.Data, file.Size = clean.Data, clean.Size
		if clean.Left != "" {
			set.keepsMetadata(file, "it has "+clean.Left+", where some cameras store positions")
		}
	}
	return clean.Found, err
}

// prepareVoice makes a file a voice message: Ogg Opus with a duration and a waveform.
func (set *fileSet) prepareVoice(ctx context.Context, file *client.File, original bool) (err error) {
	in := bufio.NewReader(file.Data)
	given := file.Name
	var b []byte
	if head, _ := in.Peek(media.HeadSize); !inBrowser && media.IsWAV(head) {
		file.Name = strings.TrimSuffix(file.Name, filepath.Ext(file.Name)) + ".ogg"
		limited, cancel := set.s.sess.Deadline(ctx, time.Hour) // the length is limited anyway
		b, err = media.EncodeWAV(limited, in, file.Size)
		cancel()
	} else {
		b, err = set.s.readWhole(in, file.Size, media.MaxVoice)
	}
	if err == nil {
		file.Duration, file.Waveform, err = media.Voice(b)
	}
	if err != nil {
		return cli.Fail("send "+render.Printable(given), err,
			"ffmpeg -i "+render.Quote(given)+" -c:a libopus voice.ogg   # converts it")
	}
	file.Type = "audio/ogg"
	if !original {
		set.dropTimeFromName(file)
	}
	spool, err := set.spool(file, bytes.NewReader(b), media.MaxVoice)
	if err == nil {
		_, err = set.scrub(file, spool, original)
	}
	return err
}
