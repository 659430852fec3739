package webui

import (
	"archive/zip"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// albumTiles is the number of pictures and videos that the thread shows of one message.
const albumTiles = 5

// album is the files of a message that has several.
type album struct {
	Shown  []file // pictures and videos first
	Tiled  bool   // there are albumTiles of those
	Hidden int
}

// Album returns nil unless the message has several files.
func (b *bubble) Album() *album {
	if len(b.Files) < 2 {
		return nil
	}
	var visual, others []file
	for _, f := range b.Files {
		if f.isVisual() {
			visual = append(visual, f)
		} else {
			others = append(others, f)
		}
	}
	a := &album{Tiled: len(visual) >= albumTiles}
	if a.Tiled {
		a.Hidden = len(visual) - albumTiles
		visual = visual[:albumTiles]
		visual[albumTiles-1].Rest = a.Hidden
	}
	a.Shown = append(visual, others...)
	return a
}

// AlbumURL returns the address of all files of the message, or "" unless it has several that the user may open.
func (b *bubble) AlbumURL() string {
	if len(b.Files) < 2 || b.Deleted || b.Request {
		return ""
	}
	return b.page.base() + "album/" + b.Ref
}

// serveAlbum serves the files of a message as a ZIP file. It leaves out those that cannot be fetched, and tells the user.
func serveAlbum(k *call, w http.ResponseWriter, r *http.Request) {
	m, err := k.message(r.PathValue("id"))
	if err != nil || m.Request {
		http.NotFound(w, r)
		return
	}
	var archive *zip.Writer
	for i, f := range m.Attachments {
		in, err := k.c.SeekAttachment(k.ctx, f)
		if err != nil {
			k.reportFile(r, f, err)
			continue
		}
		if archive == nil {
			offerDownload(w, "Starling "+m.SentAt.In(k.tab.zone.Load()).Format("2006-01-02 1504")+".zip")
			archive = zip.NewWriter(w)
		}
		err = addToArchive(archive, fmt.Sprintf("%02d %s", i+1, f.Name), m.SentAt, in) // names repeat
		if err != nil {
			k.reportFile(r, f, err)
			return // without its index the archive does not pass for complete
		}
	}
	if archive == nil {
		w.WriteHeader(http.StatusNoContent) // the browser stays on the page and saves nothing
		return
	}
	_ = archive.Close() // the browser reports a broken download
}

func addToArchive(archive *zip.Writer, name string, at time.Time, in io.ReadCloser) error {
	defer in.Close()
	entry, err := archive.CreateHeader(&zip.FileHeader{Name: name, Modified: at})
	if err == nil {
		_, err = io.Copy(entry, in)
	}
	return err
}

// reportFile tells the user why a file was not served, unless the browser has cancelled the request.
func (k *call) reportFile(r *http.Request, f client.Attachment, err error) {
	if r.Context().Err() == nil {
		k.toast(k.language().Isolate(plain.Line(f.Name)) + ": " + k.tab.describe(err))
	}
}
