package stories

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/hostile"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// noise is a file that nothing makes shorter, the same for the same seed.
func noise(seed byte, size int) []byte {
	b := make([]byte, size)
	rand.NewChaCha8([32]byte{seed}).Read(b)
	return b
}

// sends sends a file.
func (d *device) sends(t *testing.T, to ident.Peer, name string, data []byte) client.Sent {
	t.Helper()
	s, err := d.Send(patient(t), to, client.Outgoing{Text: name, Files: []client.File{{Name: name,
		Data: bytes.NewReader(data)}}})
	must(t, "send "+name, err)
	return s
}

// saves waits for the message with a file, and saves it.
func (d *device) saves(t *testing.T, name string, want []byte) {
	t.Helper()
	d.savesOf(t, d.gets(t, name), name, want)
}

func (d *device) savesOf(t *testing.T, m client.Message, name string, want []byte) {
	t.Helper()
	if len(m.Attachments) != 1 || m.Attachments[0].Size != uint64(len(want)) {
		t.Fatalf("%s has %+v, want one file of %d bytes", d.cfg.Label, m.Attachments, len(want))
	}
	path, err := d.SaveAttachment(patient(t), m.Attachments[0], t.TempDir())
	must(t, d.cfg.Label+" saves "+name, err)
	got, err := os.ReadFile(path)
	must(t, "read "+path, err)
	if filepath.Base(path) != name || !bytes.Equal(got, want) {
		t.Errorf("%s has %s with %d bytes, want %s with the %d that were sent", d.cfg.Label, path, len(got), name,
			len(want))
	}
}

func TestFileReachesEveryDevice(t *testing.T) {
	testenv.Slow(t)
	swarmtest.Bubble(t, swarmtest.ForClients(t), func(t *testing.T, w *swarmtest.World) {
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		phone, laptop := alice.link(t, w, "alice-phone"), bob.link(t, w, "bob-laptop")
		file := noise(1, 400_000)
		alice.sends(t, bob.id(), "holiday.bin", file)
		for _, d := range []*device{bob, laptop, phone} {
			d.saves(t, "holiday.bin", file)
		}
	})
}

// A player opens a voice message while the download that began on its arrival completes.
func TestFileOpensWhileItsDownloadCompletes(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1}, func(t *testing.T, w *swarmtest.World) {
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		for i := range 30 {
			name := fmt.Sprint(i, ".bin")
			alice.sends(t, bob.id(), name, noise(1, 1000))
			file := bob.gets(t, name).Attachments[0]
			var readers sync.WaitGroup
			for range 8 {
				readers.Go(func() {
					in, err := bob.SeekAttachment(t.Context(), file)
					if err != nil {
						t.Errorf("open %s: %v", name, err)
						return
					}
					in.Close()
				})
			}
			readers.Wait()
		}
	})
}

// halfway waits until a file is half there or gone, and returns how much was there at first.
func (d *device) halfway(t *testing.T) (first int64) {
	t.Helper()
	first = -1
	d.next(t, "half a file", func(e client.Event) bool {
		if e.Kind == client.EventFile && first < 0 {
			first = e.File.Done
		}
		return e.Kind == client.EventFile && e.File.Done > e.File.Total/2
	})
	return first
}

// TestFileTransfersResume stops whoever sends a file, a node, and whoever fetches it, each in the middle;
// what is written meanwhile does not wait.
func TestFileTransfersResume(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{}, func(t *testing.T, w *swarmtest.World) {
		w.Net.Shape(memnet.Quality{Delay: 10 * time.Millisecond})
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		file := noise(2, 5_000_000)
		alice.sends(t, bob.id(), "film.bin", file)
		alice.writes(t, bob.id(), "a file is on its way")
		alice.halfway(t)
		alice.stop()
		alice.reopen(t)
		if first := alice.halfway(t); first == 0 {
			t.Error("the file leaves again from its beginning")
		}
		w.Crash(t, 1)

		bob.gets(t, "a file is on its way")
		m := bob.gets(t, "film.bin")
		w.Restart(t, 1)
		ctx, stop := context.WithCancel(patient(t))
		ended := make(chan error, 1)
		go func() {
			_, err := bob.SaveAttachment(ctx, m.Attachments[0], t.TempDir())
			ended <- err
		}()
		bob.halfway(t)
		stop()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Errorf("save that was stopped: got %v", err)
		}
		bob.stop()
		bob.reopen(t)
		go func() { ended <- nil; bob.savesOf(t, m, "film.bin", file); ended <- nil }()
		<-ended
		if first := bob.halfway(t); first < 2_000_000 {
			t.Errorf("the file is fetched again from %d bytes on", first)
		}
		<-ended
	})
}

func TestFilesInGroupsAndNotes(t *testing.T) {
	t.Parallel()
	for _, form := range formsOfGroups {
		t.Run(string(form), func(t *testing.T) {
			testenv.LongExcept(t, "shared")
			swarmtest.Bubble(t, swarmtest.ForClients(t), func(t *testing.T, w *swarmtest.World) {
				alice, bob := create(t, w, "alice"), create(t, w, "bob")
				phone := alice.link(t, w, "alice-phone")
				bob.knows(t, alice)
				id := alice.invites(t, form, bob)
				bob.sees(t, id, "he is in", is(client.GroupJoined))
				file := noise(3, 150_000)
				bob.sends(t, id, "score.pdf", file)
				for _, d := range []*device{alice, phone} {
					d.saves(t, "score.pdf", file)
				}
				alice.sends(t, alice.id(), "notes.txt", file[:1000])
				phone.saves(t, "notes.txt", file[:1000])
			})
		})
	}
}

// TestDeletedFileLeavesTheNodes: who has the message still has what opens the file, and there is nothing left
// to open.
func TestDeletedFileLeavesTheNodes(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, swarmtest.ForClients(t), func(t *testing.T, w *swarmtest.World) {
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		alice.sends(t, bob.id(), "secret.txt", noise(4, 5000))
		m := bob.gets(t, "secret.txt")
		_, err := alice.Message(m.Ref()).DeleteForEveryone(patient(t))
		must(t, "delete", err)
		time.Sleep(time.Minute)
		if _, err := bob.OpenAttachment(patient(t), m.Attachments[0]); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("fetch a file that was deleted: got %v, want NotFound", err)
		}
		if left, err := os.ReadDir(filepath.Join(alice.cfg.Dir, "files")); err != nil || len(left) > 0 {
			t.Errorf("alice still has %v, %v", left, err)
		}
	})
}

// TestFilesOfRemovedMessagesGo: the disk has room again after a message was removed here alone.
func TestFilesOfRemovedMessagesGo(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, swarmtest.ForClients(t), func(t *testing.T, w *swarmtest.World) {
		alice := create(t, w, "alice")
		keep := alice.sends(t, alice.id(), "keep", noise(5, 100))
		drop := alice.sends(t, alice.id(), "drop", noise(6, 100))
		alice.stored(t, keep)
		alice.stored(t, drop)
		all, err := filepath.Glob(filepath.Join(alice.cfg.Dir, "files", "*"))
		must(t, "list", err)
		for _, path := range all {
			must(t, "age", os.Chtimes(path, time.Time{}, time.Now().Add(-2*time.Hour)))
		}
		_, err = alice.Message(client.Ref{Author: alice.id(), ID: drop.ID}).Delete(patient(t))
		must(t, "delete", err)
		alice.stop()
		alice.reopen(t)
		time.Sleep(time.Second)
		left, err := filepath.Glob(filepath.Join(alice.cfg.Dir, "files", "*"))
		if err != nil || len(all) != 2 || len(left) != 1 {
			t.Errorf("got %d files, then %d, want 2 and 1", len(all), len(left))
		}
	})
}

// TestNodeThatKeepsFilesOnlyDelays has each node in turn acknowledge chunks and pass them on to nobody: the
// message waits until another replica has them.
func TestNodeThatKeepsFilesOnlyDelays(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	liar := &hostile.Liar{}
	lie := hostile.Lie{Name: "that it is stored", Answer: func(q *envelope.Request,
		honest func() *envelope.Response) *envelope.Response {
		if put, ok := q.Ops[0].(envelope.Store); !ok || put.Namespace != envelope.Blobs {
			return honest()
		}
		return &envelope.Response{Failed: -1, Results: []envelope.Result{{Seq: 7, Expiry: 1}}}
	}}
	swarmtest.Bubble(t, node.EmbeddedConfig{Storage: liar.Storage}, func(t *testing.T, w *swarmtest.World) {
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		lies := 0
		for i, n := range w.Nodes() {
			liar.Lie(n.ID, lie)
			name, file := fmt.Sprintf("%d.bin", i), noise(byte(i), 100_000)
			alice.stored(t, alice.sends(t, bob.id(), name, file))
			lies += liar.Told()
			liar.Lie(ident.NodeID{}, hostile.Lie{})
			bob.saves(t, name, file)
		}
		if lies == 0 {
			t.Error("everything went past the nodes that lie")
		}
	})
}

// TestLinkedDeviceGetsDataThatNoNodeHas: a film that came two weeks ago is on one device only, until another one
// joins; a node stops meanwhile.
func TestLinkedDeviceGetsDataThatNoNodeHas(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{}, func(t *testing.T, w *swarmtest.World) {
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		film, note := noise(7, 5_000_000), noise(8, 100)
		bob.sends(t, alice.id(), "film.bin", film)
		alice.saves(t, "film.bin", film)
		bob.sends(t, alice.id(), "note.txt", note)
		alice.saves(t, "note.txt", note)
		time.Sleep(time.Minute) // in which another replica confirms that there was no more
		alice.stop()
		bob.stop()
		w.Off(t, 15*24*time.Hour)
		alice.reopen(t)

		phone := alice.link(t, w, "alice-phone")
		w.Crash(t, 1)
		phone.next(t, "all messages and files", func(e client.Event) bool {
			return e.Kind == client.EventHistory && !e.History.Outgoing && e.History.Done
		})
		all, err := phone.Messages(patient(t), client.Filter{Conversation: bob.id().String()})
		if err != nil || len(all) != 2 {
			t.Fatalf("the phone has %+v, %v, want two messages", all, err)
		}
		phone.savesOf(t, all[0], "film.bin", film)
		phone.savesOf(t, all[1], "note.txt", note)
	})
}
