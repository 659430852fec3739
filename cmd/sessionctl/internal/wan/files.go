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
)

var files = Scenario{
	Name: "files",
	Rows: []Row{
		{Name: "file_up", What: "10 MB up", Wanted: 100},
		{Name: "file_down", What: "10 MB down", Wanted: 75},
	},
	Play: func(ctx context.Context, w *World) error {
		a, b, err := w.Connected(ctx, "alice", "bob")
		if err != nil {
			return err
		}
		id, took, err := w.upload(ctx, a, b, 10_000_000)
		if err != nil {
			return err
		}
		w.RecordTime("file_up", took)
		took, err = w.download(ctx, b, id)
		w.RecordTime("file_down", took)
		return err
	},
}

// upload sends a file of random bytes between daemons, and returns the time until its message is stored.
func (w *World) upload(ctx context.Context, from, to *User, size int) (id ident.MessageID, took time.Duration,
	err error) {
	f, err := os.Create(filepath.Join(w.Dir, from.Name+".bin"))
	if err != nil {
		return id, 0, err
	}
	_, err = io.CopyN(f, rand.NewChaCha8([32]byte{}), int64(size))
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
