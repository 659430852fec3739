package client_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// wrongChunks is a network whose nodes change the chunks of files that they give.
type wrongChunks struct {
	client.Network
	change func([]byte) []byte // nil: nothing
}

func (n *wrongChunks) Do(ctx context.Context, purpose string, m ident.MailboxID, b []byte,
	sign client.SignFunc) (*envelope.Response, ident.Path, error) {
	resp, path, err := n.Network.Do(ctx, purpose, m, b, sign)
	if err == nil && n.change != nil && purpose == "file" {
		for i := range resp.Results {
			for j := range resp.Results[i].Envelopes {
				e := &resp.Results[i].Envelopes[j]
				e.Body = n.change(bytes.Clone(e.Body))
			}
		}
	}
	return resp, path, err
}

// TestWrongChunksAreNotSaved: whoever fetches a file gets what was sent, or an error and nothing in the
// folder.
func TestWrongChunksAreNotSaved(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		n := &wrongChunks{Network: m}
		cfg := config(t, m, "bob-1")
		cfg.SetNetwork(func(client.Network) client.Network { return n })
		alice, _ := create(t, m, "Alice")
		bob, _ := createWith(t, cfg, "Bob")
		befriend(t, alice, bob)
		want := strings.Repeat("what was sent ", 10_000)
		sent, err := alice.Send(patient(t), bob.Account().ID, client.Outgoing{Files: []client.File{
			{Name: "a.txt", Data: strings.NewReader(want)}}})
		must(t, err)
		got := bob.file(t, sent.ID)
		var first sync.Once // chunks are fetched side by side
		var other []byte
		dir := t.TempDir()
		for name, change := range map[string]func([]byte) []byte{
			"a flipped bit": func(b []byte) []byte { b[len(b)/2] ^= 1; return b },
			"cut short":     func(b []byte) []byte { return b[:len(b)-1] },
			"empty":         func([]byte) []byte { return nil },
			"another chunk": func(b []byte) []byte {
				first.Do(func() { other = b })
				return other
			},
		} {
			n.change = change
			_, err := bob.SaveAttachment(patient(t), got, dir)
			if left, _ := os.ReadDir(dir); !errors.Is(err, client.ErrCorrupt) || len(left) > 0 {
				t.Errorf("%s: got %v and the files %v, want Corrupt and none", name, err, left)
			}
		}
		n.change = nil
		path, err := bob.SaveAttachment(patient(t), got, dir)
		must(t, err)
		if b, err := os.ReadFile(path); err != nil || string(b) != want {
			t.Errorf("in the end the file has %d bytes, %v", len(b), err)
		}
	})
}

// TestFileArrivesThoughOneNodeKeepsItsChunks has a node acknowledge chunks and pass none on, enough of them
// that others are asked while the file leaves.
func TestFileArrivesThoughOneNodeKeepsItsChunks(t *testing.T) {
	testenv.Slow(t)
	deceive(t, func(t *testing.T, m mailboxes, liar *oneLiar, cfg client.Config) {
		alice, _ := createWith(t, cfg, "Alice")
		bob, _ := create(t, m, "Bob")
		befriend(t, alice, bob)
		must(t, alice.Idle(patient(t)))
		want := strings.Repeat("what was sent ", 300_000)
		end := liar.begin(anyMailbox, tale{swallow: func(r *envelope.Request) bool {
			put, ok := r.Ops[0].(envelope.Store)
			return ok && put.Namespace == envelope.Blobs
		}})
		sent, err := alice.Send(patient(t), bob.id(), client.Outgoing{Files: []client.File{
			{Name: "a.txt", Data: strings.NewReader(want)}}})
		must(t, err)
		file := bob.file(t, sent.ID)
		if end() == 0 {
			t.Error("nobody lied")
		}
		path, err := bob.SaveAttachment(patient(t), file, t.TempDir())
		must(t, err)
		if b, err := os.ReadFile(path); err != nil || string(b) != want {
			t.Errorf("the file has %d bytes, %v, want what was sent", len(b), err)
		}
	})
}

// file waits for a message with one file.
func (d *device) file(t *testing.T, id ident.MessageID) client.Attachment {
	t.Helper()
	for range 100 {
		m, err := d.Messages(patient(t), client.Filter{ID: &id})
		must(t, err)
		if len(m) == 1 {
			return m[0].Attachments[0]
		}
		time.Sleep(time.Second)
	}
	t.Fatal("the message did not come")
	return client.Attachment{}
}

// TestFilesAreKeptAsLongAsAsked: keep-days and a spare day, or as long as their sender wants and the cluster allows.
func TestFilesAreKeptAsLongAsAsked(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		const day = 24 * time.Hour
		m.Directory().Params.FileDays = 25
		alice, _ := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		befriend(t, alice, bob)
		send := func(keep time.Duration) (client.Attachment, error) {
			sent, err := alice.Send(patient(t), bob.Account().ID, client.Outgoing{Keep: keep, Files: []client.File{
				{Name: "a.txt", Data: strings.NewReader("a")}}})
			if err != nil {
				return client.Attachment{}, err
			}
			return bob.file(t, sent.ID), nil
		}
		if _, err := send(26 * day); err == nil || !strings.Contains(err.Error(), "25 days") {
			t.Errorf("to keep a file for 26 days: got %v, want an error that says 25", err)
		}
		short, err := send(0)
		must(t, err)
		long, err := send(20 * day)
		must(t, err)
		time.Sleep(16 * day)
		if _, err := bob.OpenAttachment(patient(t), short); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("after 16 days: got %v, want NotFound", err)
		}
		in, err := bob.OpenAttachment(patient(t), long)
		must(t, err)
		if b, err := io.ReadAll(in); err != nil || string(b) != "a" {
			t.Errorf("got %q, %v", b, err)
		}
		must(t, in.Close())
	})
}
