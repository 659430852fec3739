package main

import (
	"context"
	"image"
	"io"
	"runtime"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/picture"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/media"
)

// The sizes of pictures in a terminal, in cells.
var (
	previewSize = image.Pt(32, 10) // below a message
	avatarSize  = image.Pt(12, 6)  // of a person or a group
)

// pictureSetting returns the value of the setting "pictures".
func (a *app) pictureSetting() picture.Way {
	set, err := a.svc.GetSetting(context.Background(), sessionapi.NameRequest{Name: "pictures"})
	if err != nil {
		return picture.Off
	}
	return picture.Way(set.Value)
}

// screen returns how stdout shows pictures. It queries the terminal on first use.
func (a *app) screen() picture.Screen {
	if a.pictures != nil {
		return *a.pictures
	}
	a.pictures = &picture.Screen{}
	if !a.JSON && render.IsTerminal(a.Out) && a.Client != nil {
		if way := a.pictureSetting(); way != picture.Off {
			*a.pictures = a.Process.Pictures()
			if way != "auto" {
				a.pictures.Way = way
			}
		}
	}
	return *a.pictures
}

// drawSmall draws a picture that is embedded in a message or a profile.
func (a *app) drawSmall(w io.Writer, b []byte, box image.Point) {
	if len(b) > 0 {
		a.Failures().Try("draw a picture", func() {
			cli.NewOutput(w).DrawPicture(a.screen().Paint(b, box, picture.MaxSmall))
		})
	}
}

// drawAvatar draws an account's picture, if it has one.
func (a *app) drawAvatar(w io.Writer, id ident.AccountID) {
	if b, err := a.Client.Contact(id).Picture(context.Background()); err == nil {
		a.drawSmall(w, b, avatarSize)
	}
}

// drawPreviews returns the function that draws a message's previews. It is nil for messages of strangers,
// whose pictures are not shown.
func (a *app) drawPreviews(m client.Message) func(io.Writer, []byte) {
	if m.Request || m.Unverified {
		return nil
	}
	return func(w io.Writer, b []byte) { a.drawSmall(w, b, previewSize) }
}

// drawWithoutDesktop draws a picture file at the size of the terminal if no window could show it. It reports
// whether it did.
func (a *app) drawWithoutDesktop(path string) bool {
	if runtime.GOOS != "linux" || a.getenv("DISPLAY")+a.getenv("WAYLAND_DISPLAY") != "" {
		return false
	}
	f, err := a.Process.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, media.MaxPicture+1))
	if err != nil || len(b) > media.MaxPicture {
		return false
	}
	columns, lines := render.Room(a.Out)
	return cli.NewOutput(a.Out).DrawPicture(a.screen().Paint(b, image.Pt(columns-4, lines-3), media.MaxPixels))
}
