package client_test

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// TestFilesThatCannotBeSent: nothing of them is kept, and nothing is in the conversation.
func TestFilesThatCannotBeSent(t *testing.T) {
	t.Parallel()
	cluster := mailboxes{clustertest.New()}
	cluster.Directory().Params.MaxFileBytes = 1000
	alice, _ := create(t, cluster, "alice")
	broken := errors.New("the disk does not answer")
	for name, tt := range map[string]struct {
		file client.File
		want string
	}{
		"too large, as it says": {client.File{Size: 1001, Data: unread{t}}, "larger than 1000 bytes"},
		"too large, as it is read": {client.File{Data: strings.NewReader(strings.Repeat("x", 1001))},
			"larger than 1000 bytes"},
		"grew": {client.File{Size: 3, Data: strings.NewReader("more")}, "changed while it was read"},
		"cannot be read": {client.File{Data: io.MultiReader(strings.NewReader("x"), failing{broken})},
			broken.Error()},
		"large preview": {client.File{Data: unread{t}, Media: client.Media{Preview: make([]byte,
			client.MaxPreview+1)}}, "the preview"},
	} {
		_, err := alice.Send(patient(t), alice.Account().ID, client.Outgoing{Files: []client.File{
			{Name: "good", Data: strings.NewReader("good")}, tt.file}})
		if err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: got %v, want %q", name, err, tt.want)
		}
	}
	left, err := filepath.Glob(filepath.Join(alice.cfg.Dir, "files", "*"))
	all, merr := alice.Messages(patient(t), client.Filter{})
	if len(left) > 0 || len(all) > 0 || err != nil || merr != nil {
		t.Errorf("left are files %q and messages %v, %v, %v", left, all, err, merr)
	}
}

// unread is a file that must not be read.
type unread struct{ t *testing.T }

func (u unread) Read([]byte) (int, error) {
	u.t.Error("the file is read")
	return 0, io.EOF
}

type failing struct{ err error }

func (f failing) Read([]byte) (int, error) { return 0, f.err }

// uploadedFile sends a file to another account, and waits until the nodes have it.
func uploadedFile(t *testing.T, cluster mailboxes, d *device, text string) client.Attachment {
	t.Helper()
	bob, _ := create(t, cluster, "bob")
	sent, err := d.Send(patient(t), bob.id(), client.Outgoing{Files: []client.File{
		{Name: "a.txt", Data: strings.NewReader(text)}}})
	must(t, err)
	must(t, d.Idle(patient(t)))
	m, err := d.Messages(patient(t), client.Filter{ID: &sent.ID})
	must(t, err)
	return m[0].Attachments[0]
}

// damageFile flips a bit of the only file in the profile of d.
func damageFile(t *testing.T, d *device) {
	t.Helper()
	sealed, err := filepath.Glob(filepath.Join(d.cfg.Dir, "files", "*"))
	must(t, err)
	b, err := os.ReadFile(sealed[0])
	must(t, err)
	b[7] ^= 1
	must(t, os.WriteFile(sealed[0], b, 0o600))
}

func TestDamagedFileIsDownloadedAgain(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		alice, _ := create(t, cluster, "alice")
		file := uploadedFile(t, cluster, alice, "the original")
		damageFile(t, alice)
		path, err := alice.SaveAttachment(patient(t), file, t.TempDir())
		must(t, err)
		if got, err := os.ReadFile(path); err != nil || string(got) != "the original" {
			t.Errorf("got %q, %v, want the original", got, err)
		}
	})
}

func TestDamagedFileIsNotSaved(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		alice, _ := create(t, cluster, "alice")
		file := uploadedFile(t, cluster, alice, "the original")
		// The client caches this validation, so it finds the damage only while saving.
		if !alice.HasAttachment(patient(t), file) {
			t.Fatal("the profile lacks the file")
		}
		damageFile(t, alice)
		dir := t.TempDir()
		must(t, os.WriteFile(filepath.Join(dir, "a.txt"), []byte("mine"), 0o600))
		if _, err := alice.SaveAttachment(patient(t), file, dir); !errors.Is(err, client.ErrCorrupt) {
			t.Errorf("got %v, want Corrupt", err)
		}
		if left, err := os.ReadDir(dir); err != nil || len(left) != 1 {
			t.Errorf("the directory has %v, %v, want the file that was there", left, err)
		}
	})
}

// TestPlayedIsKnownOnAllDevices: one device plays a voice message, and the other one knows. Its sender does
// not.
func TestPlayedIsKnownOnAllDevices(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, _ := create(t, m, "Alice")
		bob1, words := create(t, m, "Bob")
		bob2 := link(t, m, bob1, words, "second")
		sent, err := alice.Send(patient(t), bob1.id(), client.Outgoing{Files: []client.File{{Name: "a.ogg",
			Data: strings.NewReader("sound"), Media: client.Media{Waveform: make([]byte, 64)}}}})
		must(t, err)
		played := func(d *device) bool {
			all, err := d.Messages(patient(t), client.Filter{ID: &sent.ID})
			must(t, err)
			return len(all) == 1 && all[0].Played
		}
		heard := bob2.message(t, "")
		if _, err := alice.Message(heard.Ref()).MarkPlayed(patient(t)); !errors.Is(err, fault.Invalid) {
			t.Errorf("one's own: got %v, want invalid", err)
		}
		now, err := bob2.Message(heard.Ref()).MarkPlayed(patient(t))
		if err != nil || !now.Played || heard.Played {
			t.Errorf("got %+v, %v, want that it was played now", now, err)
		}
		bob1.until(t, "that the other device played it", func() bool { return played(bob1) })
		must(t, alice.Idle(patient(t)))
		if played(alice) {
			t.Error("the sender knows, too")
		}
	})
}

// On an account's only device, a note to self has no delivery that Idle could count.
func TestIdleWaitsForTheFileOfANoteToSelf(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		var gate atomic.Bool
		gate.Store(true)
		alice, _ := create(t, m, "Alice")
		alice = alice.behind(t, &gate)
		must(t, alice.Idle(patient(t)))
		gate.Store(false)
		sent, err := alice.Send(t.Context(), alice.id(), client.Outgoing{Files: []client.File{
			{Name: "note.txt", Data: strings.NewReader("note")}}})
		must(t, err)
		time.AfterFunc(time.Second, func() { gate.Store(true) })
		must(t, alice.Idle(patient(t)))
		if got, _ := alice.only(t, sent.ID); got.State != client.StateStored {
			t.Errorf("after Idle: got the state %v, want stored", got.State)
		}
		if waited := time.Since(sent.QueuedAt); waited > 20*time.Second {
			t.Errorf("Idle returned after %v of fake time, want it to return when the upload ends", waited)
		}
	})
}
