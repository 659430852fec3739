package main

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/render"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/session"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/media"
)

// timeoutFor is how long a command waits by default for a message with a number of files.
func timeoutFor(files int) time.Duration {
	if files > 0 {
		return fileTimeout
	}
	return session.DefaultTimeout
}

// openFiles opens what is to be sent. Whoever calls it calls done after that.
func (a *app) openFiles(ctx context.Context, peers []string, f sendFlags) (files []client.File, done func(),
	err error) {
	var open []*os.File
	done = func() {
		for _, f := range open {
			f.Close()
		}
	}
	if f.name != "" && len(f.files) != 1 {
		return nil, done, cli.Usage("--name names one file, but there are %d", len(f.files))
	}
	if f.record {
		file, err := a.record(ctx)
		if err == nil {
			err = a.readMedia(&file, f)
		}
		return []client.File{file}, done, err
	}
	for _, path := range f.files {
		if path == "-" {
			name := f.name
			if name == "" {
				name = "stdin"
			}
			file := client.File{Name: name, Data: a.In}
			if err := a.readMedia(&file, f); err != nil {
				done()
				return nil, done, err
			}
			files = append(files, file)
			continue
		}
		in, err := os.Open(a.Path(path))
		if err != nil {
			done()
			return nil, done, cli.Fail("send "+render.Printable(path), err)
		}
		open = append(open, in)
		file := client.File{Name: filepath.Base(path), Data: in}
		if f.name != "" {
			file.Name = f.name
		}
		info, err := in.Stat()
		if err != nil || info.IsDir() {
			done()
			if err == nil {
				err = fault.New(fault.Invalid, "", "it is a directory")
			}
			return nil, done, cli.Fail("send "+render.Printable(path), err, "tar cz "+render.Quote(path)+" | "+
				a.Self()+" send "+render.Quote(strings.Join(peers, " "))+" -f - --name "+render.Quote(file.Name+".tar.gz"))
		}
		if info.Mode().IsRegular() {
			file.Size = info.Size()
		}
		if err := a.readMedia(&file, f); err != nil {
			done()
			return nil, done, err
		}
		files = append(files, file)
	}
	return files, done, nil
}

// readMedia takes out of a picture what its readers need not know, and says of a picture or a voice message
// what they see before they fetch it.
func (a *app) readMedia(file *client.File, f sendFlags) error {
	what := "send " + render.Printable(file.Name)
	in := bufio.NewReader(file.Data)
	file.Data = in
	if begin, _ := in.Peek(12); !media.IsPicture(begin) && !f.voice {
		if kind := media.Talks(begin); kind != "" && !f.original {
			a.Warn("%s is %s: what it may say of place, time and camera stays in it. Of JPEG, PNG, GIF and WebP that is "+
				"taken out.", render.Printable(file.Name), kind)
		}
		return nil // an error comes again when it is read
	}
	b, err := io.ReadAll(io.LimitReader(in, media.MaxPicture+1))
	if err == nil && len(b) > media.MaxPicture && f.original && !f.voice {
		file.Data = io.MultiReader(bytes.NewReader(b), in) // as any other file
		return nil
	}
	if err != nil {
		return cli.Fail(what, err)
	}
	if f.voice {
		if file.Duration, file.Waveform, err = media.Voice(b); err != nil {
			return cli.Fail(what, err, "opusenc in.wav out.ogg   # makes one of a WAV")
		}
		file.Data, file.Type = bytes.NewReader(b), "audio/ogg"
		return nil
	}
	clean, err := media.Clean(b)
	switch {
	case !f.original && err != nil:
		return cli.Fail(what+": what it says besides its pixels stays in it; --original sends it as it is", err)
	case !f.original:
		b = clean.Data
	case len(clean.Found) > 0:
		a.Warn("%s also tells: %s", render.Printable(file.Name), strings.Join(clean.Found, ", "))
	}
	file.Width, file.Height, file.Preview = media.Preview(b)
	file.Data, file.Size = bytes.NewReader(b), int64(len(b))
	return nil
}

// ownMessage selects the account's own message with an ID.
func ownMessage(c *client.Client, id ident.MessageID) client.Filter {
	me := c.Account().ID
	return client.Filter{ID: &id, From: &me}
}

// hasFiles reports whether an own message has any.
func (a *app) hasFiles(ctx context.Context, c *client.Client, id ident.MessageID) bool {
	m, err := c.Messages(context.WithoutCancel(ctx), ownMessage(c, id))
	return err == nil && len(m) == 1 && len(m[0].Attachments) > 0
}
