package service

import (
	"cmp"
	"context"
	"io"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/process"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/webpage"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/contain"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/media"
	"github.com/starling-swarm/starling/internal/reason"
)

// open opens a file that the caller named; "-" is the caller's stdin.
func (s *Service) open(name string) (f *process.File, err error) {
	switch {
	case name != "-":
		f, err = s.cfg.Process.Open(name)
	case s.cfg.Stdin == nil:
		return nil, fault.New(fault.Invalid, "", "there is no standard input here; pass a file's path")
	default:
		f = &process.File{ReadCloser: io.NopCloser(s.cfg.Stdin)}
	}
	if err == nil && f.Size == 0 && s.sess.Yields {
		s.sess.Yields = false // a pipe cannot be read twice, so the command cannot start over in a daemon
	}
	return f, err
}

// IsStdin reports whether a file name stands for the standard input.
func IsStdin(name string) bool {
	return slices.Contains([]string{"-", "/dev/stdin", "/dev/fd/0", "/proc/self/fd/0"}, name)
}

// openFiles opens and prepares the files of a request. The caller must close the result, even after an error.
func (s *Service) openFiles(ctx context.Context, r sessionapi.SendRequest) (*fileSet, error) {
	set := &fileSet{s: s, named: r.Name != ""}
	switch first := slices.IndexFunc(r.Files, IsStdin); {
	case first >= 0 && slices.ContainsFunc(r.Files[first+1:], IsStdin):
		return set, cli.Usage("send: stdin can be only one of the files")
	case r.Name != "" && len(r.Files) != 1:
		return set, s.usage("{name} names one file, but there are %d", len(r.Files))
	case r.Record:
		in, err := s.record(ctx)
		if err != nil {
			return set, err
		}
		set.add(client.File{Name: "voice.ogg"}, in)
	}
	for _, path := range r.Files {
		what, name := "send "+render.Printable(path), cmp.Or(r.Name, filepath.Base(path))
		if name == "-" && r.Name == "" {
			name = "stdin"
		}
		in, err := s.open(path)
		if err != nil {
			return set, cli.Fail(what, err)
		}
		set.add(client.File{Name: name, Size: in.Size}, in)
		if in.IsDir {
			return set, cli.Fail(what, fault.New(fault.Invalid, "", "it is a directory"),
				"tar cz "+render.Quote(path)+" | "+s.hint("send "+render.Quote(strings.Join(r.To, " "))+
					" -f - --name "+render.Quote(name+".tar.gz")))
		}
	}
	thumbnails, _ := ctx.Value(thumbnailKey{}).([][]byte)
	for i := range set.files {
		if i < len(thumbnails) {
			// A video gets no size, because a file with both counts as a picture.
			_, _, set.files[i].Preview = media.Preview(thumbnails[i], media.MaxPixels)
		}
		c, err := s.sess.Open(ctx)
		if err != nil {
			return set, err
		}
		set.limit = c.FileLimit()
		if r.Voice || r.Record {
			err = set.prepareVoice(ctx, &set.files[i], r.Original)
		} else {
			err = set.prepare(&set.files[i], r.Original)
		}
		if err != nil {
			return set, wrap("send "+render.Printable(set.files[i].Name), err)
		}
	}
	return set, nil
}

// record runs the user's recorder and returns its output.
func (s *Service) record(ctx context.Context) (*process.File, error) {
	c, err := s.sess.Open(ctx)
	if err != nil {
		return nil, err
	}
	recorder, err := c.Preference(ctx, "recorder")
	if err != nil {
		return nil, err
	}
	if recorder == "" {
		return nil, cli.Fail("record", fault.New(fault.NotFound, "", "no recorder is set"),
			s.hint("settings set recorder "+
				render.Quote("ffmpeg -v error -f alsa -i default -c:a libopus -f ogg -")))
	}
	in, err := s.cfg.Process.Record(ctx, recorder, s.cfg.Prompt)
	switch {
	case ctx.Err() != nil:
		return nil, cli.Fail("record: not sent", ctx.Err())
	case err != nil:
		return nil, cli.Fail("record", fault.Wrap(fault.Invalid, "", err),
			s.hint("settings get recorder"))
	}
	return in, nil
}

// thumbnail returns the requested picture as a small JPEG without metadata. It is empty for r.None.
func (s *Service) thumbnail(what string, r sessionapi.AvatarRequest) ([]byte, error) {
	switch {
	case r.None == (r.File != ""):
		return nil, s.usage("%s: want either FILE or {none}", what)
	case r.None:
		return nil, nil
	}
	f, err := s.open(r.File)
	if err != nil {
		return nil, cli.Fail(what, err)
	}
	defer f.Close()
	b, err := s.readWhole(f, f.Size, media.MaxPicture)
	if err != nil {
		return nil, cli.Fail(what+": "+render.Printable(r.File), err)
	}
	width, height, small := media.Preview(b, media.MaxPixels)
	switch {
	case width == 0:
		return nil, cli.Fail(what, fault.New(fault.Invalid, "", "%s is not a JPEG, PNG, GIF or WebP picture",
			r.File).Because(reason.BadPicture))
	case small == nil:
		return nil, cli.Fail(what, fault.New(fault.Invalid, "",
			"%s (%d x %d pixels) is damaged or too large to decode; scale it down", r.File, width, height).
			Because(reason.BadPicture))
	}
	return small, nil
}

// inBrowser is true in the web app, which makes no calls, fetches no other sites and records no WAV.
// Being constant, it keeps that code out of the download.
const inBrowser = runtime.GOOS == "js"

// previewLink fetches a preview of the first link in text. It returns nil if previews are off or the page
// cannot be read.
func (s *Service) previewLink(ctx context.Context, text string) *client.Link {
	links := webpage.FindLinks(text)
	if len(links) == 0 || inBrowser {
		return nil
	}
	link := text[links[0][0]:links[0][1]]
	if set, err := s.GetSetting(ctx, sessionapi.NameRequest{Name: "links"}); err != nil || !set.On {
		return nil
	}
	read := s.cfg.ReadPage
	if read == nil {
		read = webpage.Reader{Proxy: s.sess.Client.Proxy()}.Read
	}
	stop := s.ui.Waiting("fetching the link preview")
	var page webpage.Page
	err := contain.Run(func() (err error) {
		page, err = read(ctx, link)
		return err
	})
	stop()
	if err != nil {
		s.warn(reason.Of(reason.NoPreview, "cause", err),
			"no link preview: %v", err)
		return nil
	}
	return &client.Link{URL: link, Title: truncate(page.Title, client.MaxTitle),
		About: truncate(page.About, client.MaxAbout), Picture: page.Picture}
}

// truncate shortens s to at most n bytes without splitting a character.
func truncate(s string, n int) string { return strings.ToValidUTF8(s[:min(len(s), n)], "") }
