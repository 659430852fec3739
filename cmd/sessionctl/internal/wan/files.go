package wan

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/app/process"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
)

var files = Scenario{
	Name: "files",
	Rows: []Row{
		{Name: "photo_up", What: "a photo of 2 MB up", Wanted: 70},
		{Name: "photo_down", What: "the same down", Wanted: 40},
		{Name: "file_up", What: "10 MB up", Wanted: 90},
		{Name: "file_down", What: "10 MB down", Wanted: 55},
	},
	Play: func(ctx context.Context, w *World) error {
		return eachPair(pairs, func(first, second string) error {
			a, b, err := w.Connected(ctx, first, second)
			if err != nil {
				return err
			}
			defer a.Stop()
			defer b.Stop()
			// The file follows the photo, whose circuits are still open.
			if err := w.transfer(ctx, a, b, "photo", 2_000_000); err != nil {
				return err
			}
			return w.transfer(ctx, a, b, "file", 10_000_000)
		})
	},
}

// transfer sends a file over idle links, and records the rows kind_up and kind_down.
func (w *World) transfer(ctx context.Context, a, b *User, kind string, size int) error {
	retry.Sleep(ctx, pause)
	id, took, err := w.upload(ctx, a, b, size)
	if err != nil {
		return err
	}
	w.RecordTime(kind+"_up", took)
	took, err = w.download(ctx, b, id)
	w.RecordTime(kind+"_down", took)
	return err
}

// upload sends a file of random bytes between daemons, and returns the time until its message is stored.
func (w *World) upload(ctx context.Context, from, to *User, size int) (id ident.MessageID, took time.Duration,
	err error) {
	f, err := os.Create(filepath.Join(w.Dir, from.Name+".bin"))
	if err != nil {
		return id, 0, err
	}
	_, err = io.CopyN(f, rand.NewChaCha8([32]byte{byte(size >> 20)}), int64(size))
	if err := errors.Join(err, f.Close()); err != nil {
		return id, 0, err
	}
	start := time.Now()
	svc := from.Service.With(process.Local{}, time.UTC)
	sent, err := svc.Send(ctx, sessionapi.SendRequest{To: []string{to.ID.String()},
		SendOptions: sessionapi.SendOptions{Files: []string{f.Name()}, Wait: "stored"}})
	if err != nil {
		return id, 0, err
	}
	return sent[0].Receipt.ID, time.Since(start), nil
}

// download waits for a message, and returns the time that a daemon takes to save its file.
func (w *World) download(ctx context.Context, u *User, id ident.MessageID) (time.Duration, error) {
	if _, err := u.Arrived.Await(ctx, id); err != nil {
		return 0, err
	}
	start := time.Now()
	_, err := u.Service.GetAttachment(ctx, sessionapi.AttachmentGetRequest{ID: id.String(),
		Out: filepath.Join(w.Dir, u.Name+"-files")})
	return time.Since(start), err
}
