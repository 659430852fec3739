package main

import (
	"context"
	"image"
	"io"
	"os"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/picture"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/render"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/media"
)

// How much of a terminal pictures take, in cells.
var (
	besideText = image.Pt(32, 10) // below a message
	besideName = image.Pt(12, 6)  // of a person or a group
)

// screen returns how pictures are shown where answers go; the terminal is asked when the first one is there.
func (a *app) screen(ctx context.Context) picture.Screen {
	if a.pictures != nil {
		return *a.pictures
	}
	s := picture.Screen{}
	if !a.JSON && render.IsTerminal(a.Out) && a.Client != nil {
		p, _ := findPreference("pictures")
		set, err := p.read(ctx, a.Client)
		if err == nil && set.Value != string(picture.Off) {
			s = picture.Ask(os.Getenv)
			if set.Value != p.usual {
				s.Way = picture.Way(set.Value)
			}
		}
	}
	a.pictures = &s
	return s
}

// drawSmall draws a picture that came inside of a message or a profile.
func (a *app) drawSmall(w io.Writer, b []byte, box image.Point) {
	if len(b) > 0 {
		cli.NewOutput(w).DrawPicture(a.screen(context.Background()).Paint(b, box, picture.MaxSmall))
	}
}

// drawPicture draws the picture that an account gave itself, if it has one.
func (a *app) drawPicture(ctx context.Context, w io.Writer, id ident.AccountID) {
	if b, err := a.Client.Contact(id).Picture(ctx); err == nil {
		a.drawSmall(w, b, besideName)
	}
}

// smallPicture makes of a file what accounts and groups have for a picture: a small JPEG of its pixels and
// nothing else.
func (a *app) smallPicture(verb, path string) ([]byte, error) {
	b, err := a.readPicture(path)
	if err != nil {
		return nil, cli.Fail(verb, err)
	}
	_, _, small := media.Preview(b)
	if small == nil {
		return nil, cli.Fail(verb, fault.New(fault.Invalid, "", "%s is no JPEG, PNG, GIF or WebP of at most %d "+
			"million pixels", path, media.MaxPixels/1_000_000))
	}
	return small, nil
}

// readPicture reads a file that is not larger than pictures may be.
func (a *app) readPicture(path string) ([]byte, error) {
	f, err := os.Open(a.Path(path))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, media.MaxPicture+1))
	if err == nil && len(b) > media.MaxPicture {
		err = fault.New(fault.Invalid, "", "%s is larger than %d MB", path, media.MaxPicture>>20)
	}
	return b, err
}

// drawPreviews returns what draws the previews of a message's files; nil if nobody asked for them: what
// strangers send is not shown before they are contacts.
func (a *app) drawPreviews(m client.Message) func(io.Writer, []byte) {
	if m.Request || m.Unverified {
		return nil
	}
	return func(w io.Writer, b []byte) { a.drawSmall(w, b, besideText) }
}

// drawFile draws a picture as large as the terminal has room for, and reports whether there was one.
func (a *app) drawFile(w io.Writer, path string) bool {
	b, err := a.readPicture(path)
	if err != nil {
		return false
	}
	columns, lines := render.Room(w)
	box := image.Pt(columns-4, lines-3)
	return cli.NewOutput(w).DrawPicture(a.screen(context.Background()).Paint(b, box, media.MaxPixels))
}
