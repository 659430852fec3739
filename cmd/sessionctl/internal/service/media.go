package service

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"io"
	"path/filepath"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/process"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/render"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/webpage"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/media"
	"github.com/starling-swarm/starling/internal/sessionapi"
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

// openFiles opens and prepares the files of a request. The caller must call closeAll, even after an error.
func (s *Service) openFiles(ctx context.Context,
	r sessionapi.SendRequest) (files []client.File, closeAll func(), err error) {
	var opened []io.Closer
	closeAll = func() {
		for _, f := range opened {
			_ = f.Close()
		}
	}
	if r.Name != "" && len(r.Files) != 1 {
		return nil, closeAll, cli.Usage("--name names one file, but there are %d", len(r.Files))
	}
	if r.Record {
		in, err := s.record(ctx)
		if err != nil {
			return nil, closeAll, err
		}
		opened = append(opened, in)
		file := client.File{Name: s.now().Format("voice 2006-01-02 15.04.05.ogg"), Data: in}
		err = s.prepareFile(&file, false, true)
		return []client.File{file}, closeAll, err
	}
	for _, path := range r.Files {
		what, name := "send "+render.Printable(path), cmp.Or(r.Name, filepath.Base(path))
		if name == "-" && r.Name == "" {
			name = "stdin"
		}
		in, err := s.open(path)
		if err != nil {
			return nil, closeAll, cli.Fail(what, err)
		}
		if opened = append(opened, in); in.IsDir {
			return nil, closeAll, cli.Fail(what, fault.New(fault.Invalid, "", "it is a directory"),
				"tar cz "+render.Quote(path)+" | "+s.hint("send "+render.Quote(strings.Join(r.To, " "))+
					" -f - --name "+render.Quote(name+".tar.gz")))
		}
		file := client.File{Name: name, Data: in, Size: in.Size}
		if err := s.prepareFile(&file, r.Original, r.Voice); err != nil {
			return nil, closeAll, err
		}
		files = append(files, file)
	}
	return files, closeAll, nil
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
		return nil, cli.Fail("send --record", fault.New(fault.NotFound, "", "no recorder is set"),
			s.hint("settings set recorder "+
				render.Quote("ffmpeg -v error -f alsa -i default -c:a libopus -f ogg -")))
	}
	in, err := s.cfg.Process.Record(ctx, recorder, s.cfg.Prompt)
	switch {
	case ctx.Err() != nil:
		return nil, cli.Fail("send --record: not sent", ctx.Err())
	case err != nil:
		return nil, cli.Fail("send --record", fault.Wrap(fault.Invalid, "", err),
			s.hint("settings get recorder"))
	}
	return in, nil
}

// prepareFile strips a picture's metadata, unless original is set, and adds its preview. For a voice message
// it adds the duration and the waveform.
func (s *Service) prepareFile(file *client.File, original, voice bool) error {
	name := render.Printable(file.Name)
	in := bufio.NewReader(file.Data)
	file.Data = in
	head, err := in.Peek(12)
	if err != nil && err != io.EOF {
		return cli.Fail("send "+name, err)
	}
	if !media.IsPicture(head) && !voice {
		if kind := media.Talks(head); kind != "" && !original {
			s.ui.Warn("%s is %s: its metadata (location, time, camera) was not removed. "+
				"Only JPEG, PNG, GIF and WebP files are cleaned.", name, kind)
		}
		return nil
	}
	b, err := io.ReadAll(io.LimitReader(in, media.MaxPicture+1))
	switch {
	case err != nil:
		return cli.Fail("send "+name, err)
	case voice:
		if file.Duration, file.Waveform, err = media.Voice(b); err != nil {
			return cli.Fail("send "+name, err, "opusenc in.wav out.ogg   # converts a WAV file")
		}
		file.Data, file.Type = bytes.NewReader(b), "audio/ogg"
		return nil
	case len(b) > media.MaxPicture && original: // too large for a preview
		file.Data = io.MultiReader(bytes.NewReader(b), in)
		return nil
	}
	clean, err := media.Clean(b)
	switch {
	case !original && err != nil:
		return cli.Fail("send "+name+": cannot remove its metadata (--original sends it unchanged)", err)
	case !original:
		b = clean.Data
	case len(clean.Found) > 0:
		s.ui.Warn("%s is sent with its metadata: %s", name, strings.Join(clean.Found, ", "))
	}
	file.Width, file.Height, file.Preview = media.Preview(b)
	file.Data, file.Size = bytes.NewReader(b), int64(len(b))
	return nil
}

// thumbnail returns the requested picture as a small JPEG without metadata. It is empty for r.None.
func (s *Service) thumbnail(what string, r sessionapi.AvatarRequest) ([]byte, error) {
	switch {
	case r.None == (r.File != ""):
		return nil, cli.Usage("%s: want either FILE or --none", what)
	case r.None:
		return nil, nil
	}
	f, err := s.open(r.File)
	if err != nil {
		return nil, cli.Fail(what, err)
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, media.MaxPicture+1))
	if err == nil && len(b) > media.MaxPicture {
		err = fault.New(fault.Invalid, "", "%s is larger than %d MB", r.File, media.MaxPicture>>20)
	}
	if err != nil {
		return nil, cli.Fail(what, err)
	}
	_, _, small := media.Preview(b)
	if small == nil {
		return nil, cli.Fail(what, fault.New(fault.Invalid, "",
			"%s is not a JPEG, PNG, GIF or WebP picture of at most %d megapixels", r.File, media.MaxPixels/1_000_000))
	}
	return small, nil
}

// previewLink fetches a preview of the first link in text. It returns nil if previews are off or the page
// cannot be read.
func (s *Service) previewLink(ctx context.Context, text string) *client.Link {
	links := webpage.FindLinks(text)
	if len(links) == 0 {
		return nil
	}
	link := text[links[0][0]:links[0][1]]
	if set, err := s.GetSetting(ctx, sessionapi.NameRequest{Name: "links"}); err != nil || !set.On {
		return nil
	}
	read := s.cfg.ReadPage
	if read == nil {
		read = webpage.Reader{}.Read
	}
	stop := s.ui.Waiting("fetching the link preview")
	page, err := read(ctx, link)
	stop()
	if err != nil {
		s.ui.Warn("no link preview: %v", err)
		return nil
	}
	return &client.Link{URL: link, Title: truncate(page.Title, client.MaxTitle),
		About: truncate(page.About, client.MaxAbout), Picture: page.Picture}
}

// truncate shortens s to at most n bytes without splitting a character.
func truncate(s string, n int) string { return strings.ToValidUTF8(s[:min(len(s), n)], "") }
