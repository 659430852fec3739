package scenario

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// largeFile is the default size of the file, in bytes.
const largeFile = 25 << 20

var files = []Scenario{
	{Name: "file", About: "a file of 25 MB comes to all devices of both sides as it was sent", Heavy: true,
		play: playFile},
}

func playFile(s *stage) error {
	bob, err := s.familyAndFriend()
	if err != nil {
		return err
	}
	second, _, err := s.join(bob, "bob-2")
	if err != nil {
		return err
	}
	size := s.cfg.File
	if size == 0 {
		size = largeFile
	}
	s.note = fmt.Sprintf("%d bytes", size)
	file := make([]byte, size)
	rand.NewChaCha8([32]byte{byte(s.cfg.Seed)}).Read(file)
	alice := s.devices[0]
	events := alice.Events()
	defer events.Close()
	began := time.Now()
	sent, err := alice.Send(s.ctx, bob.id(), client.Outgoing{Text: "our film", Files: []client.File{{
		Name: "film.bin", Size: int64(size), Data: bytes.NewReader(file)}}})
	if err != nil {
		return err
	}
	for half := false; !half; {
		e, err := events.Next(s.ctx)
		if err != nil && !errors.Is(err, fault.Limited) {
			return err
		}
		half = e.Kind == client.EventFile && e.File.Done >= e.File.Total/2
	}
	if err := s.middle(); err != nil {
		return err
	}
	g := new(errgroup.Group)
	for _, d := range append([]*device{bob, second}, s.devices[1:]...) {
		g.Go(func() error {
			if err := d.fetches(sent.ID, sha256.Sum256(file)); err != nil {
				return fmt.Errorf("%s: %w", d.Config.Label, err)
			}
			s.took(time.Since(began))
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	return s.startRepair()
}

// fetches waits for a message with one file, and reads the file.
func (d *device) fetches(id ident.MessageID, want [sha256.Size]byte) error {
	sub := d.Events()
	defer sub.Close()
	var found []client.Message
	if err := d.until(d.stage.ctx, sub, func(d *device) (_ bool, err error) {
		found, err = d.Messages(d.stage.ctx, client.Filter{ID: &id})
		return len(found) == 1, err
	}); err != nil {
		return err
	}
	if err := check(len(found[0].Attachments) == 1, "%d files, want one", len(found[0].Attachments)); err != nil {
		return err
	}
	in, err := d.OpenAttachment(d.stage.ctx, found[0].Attachments[0])
	if err != nil {
		return err
	}
	defer in.Close()
	sum := sha256.New()
	if _, err := io.Copy(sum, in); err != nil {
		return err
	}
	return check([sha256.Size]byte(sum.Sum(nil)) == want, "it is another file")
}
