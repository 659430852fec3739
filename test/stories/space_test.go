package stories

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func save(t *testing.T, w *swarmtest.World) []byte {
	t.Helper()
	backup, err := w.SaveBackup(patient(t))
	must(t, "save a backup", err)
	return backup
}

func TestWaitingUploadCompletesAfterFilesAreExpired(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 3}, func(t *testing.T, w *swarmtest.World) {
		w.Honest = false // to the sender, the deleted chunks look like a false acknowledgement
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		bobID := bob.id()
		bob.stop()
		old := alice.sends(t, bobID, "old.bin", noise(1, 1000))
		alice.stored(t, old)
		file := noise(2, 6<<20)
		w.Net.Shape(memnet.Quality{Rate: 8 * memnet.Mbit}, "alice")
		alice.sends(t, bobID, "half.bin", file)
		alice.next(t, "half of the upload", func(e client.Event) bool { return e.Kind == client.EventFile && e.File.Done > 3<<20 })
		alice.stop()
		time.Sleep(5 * time.Second)
		deleted, err := w.ExpireFiles(patient(t), cluster.FileExpiry{Until: time.Now()})
		if err != nil || deleted.Files != 2 || deleted.Bytes > 6<<20 {
			t.Fatalf("got %+v, %v, want one file and a part of another", deleted, err)
		}
		time.Sleep(time.Second) // followers serve the files until they learn of the commit
		alice.reopen(t)
		bob.reopen(t)
		_, err = bob.OpenAttachment(patient(t), bob.gets(t, "old.bin").Attachments[0])
		if !errors.Is(err, client.ErrNotFound) || !strings.Contains(err.Error(), "ask the sender") {
			t.Errorf("a deleted file: got %v, want NotFound with the remedy", err)
		}
		bob.saves(t, "half.bin", file)
		own, err := alice.Messages(patient(t), client.Filter{ID: &old.ID})
		must(t, "find the message", err)
		_, err = alice.Send(patient(t), bobID, client.Outgoing{Text: "again", Forward: own[0].Attachments})
		must(t, "forward", err)
		bob.savesOf(t, bob.gets(t, "again"), "old.bin", noise(1, 1000))
	})
}

func TestRefusedUploadContinuesWhenTheDiskHasSpace(t *testing.T) {
	testenv.Extended(t)
	const size = 70_000_000
	small := cluster.DiskConfig{FreeBytes: func(dir string) (free, total uint64, err error) {
		return uint64(max(size-testenv.DiskUsage(dir), 0)), size, nil
	}}
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1, Disks: []cluster.DiskConfig{small}}, func(t *testing.T, w *swarmtest.World) {
		w.Honest = false // to the sender, the deleted chunks look like a false acknowledgement
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		bobID := bob.id()
		bob.stop()
		w.Net.Shape(memnet.Quality{Rate: 8 * memnet.Mbit}, "alice")
		var name string
		var file []byte
		for i := 0; ; i++ {
			name = fmt.Sprintf("%d.bin", i)
			file = append(noise(1, 12<<20), name...)
			sent := alice.sends(t, bobID, name, file)
			time.Sleep(3 * time.Minute)
			_, err := alice.Wait(patient(t), sent.ID, client.StateStored)
			if errors.Is(err, client.ErrLimited) {
				break
			}
			must(t, "store "+name, err)
		}
		_, err := w.ExpireFiles(patient(t), cluster.FileExpiry{Until: time.Now()})
		must(t, "expire the files", err)
		time.Sleep(5 * time.Minute)
		bob.reopen(t)
		bob.saves(t, name, file)
	})
}

func TestQueuedFileOutlastsLoweredLimitsByADay(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1}, func(t *testing.T, w *swarmtest.World) {
		bob, file := create(t, w, "bob"), noise(1, 2<<20)
		queue := func(name string) (*device, client.Sent) {
			d := create(t, w, name)
			w.Net.Shape(memnet.Quality{Rate: 8 * memnet.Mbit}, name)
			defer d.stop()
			return d, d.sends(t, bob.id(), name+".bin", file)
		}
		soon, _ := queue("soon")
		late, sent := queue("late")
		must(t, "set file-bytes", w.SetLimit(patient(t), "file-bytes", 1<<20))
		must(t, "set file-days", w.SetLimit(patient(t), "file-days", 1))
		time.Sleep(time.Minute)
		soon.reopen(t)
		bob.saves(t, "soon.bin", file)
		soon.stop()
		bob.stop()
		w.Off(t, 25*time.Hour)
		late.reopen(t)
		time.Sleep(time.Minute)
		got, err := late.Messages(patient(t), client.Filter{ID: &sent.ID})
		if err != nil || got[0].State != client.StateFailed || !strings.Contains(fmt.Sprint(got[0].Cause), "limit of this cluster") {
			t.Errorf("got %+v, %v, want the message to fail for the limit", got, err)
		}
		resend := func() error {
			_, err := late.Message(got[0].Ref()).Resend(patient(t))
			must(t, "resend", err)
			_, err = late.Wait(patient(t), sent.ID, client.StateStored)
			return err
		}
		if err := resend(); !strings.Contains(fmt.Sprint(err), "limit of this cluster") {
			t.Errorf("under the same limit: got %v, want the message to fail again", err)
		}
		must(t, "raise file-bytes", w.SetLimit(patient(t), "file-bytes", 4<<20))
		time.Sleep(time.Second)
		must(t, "store the message under the raised limit", resend())
		bob.reopen(t)
		bob.saves(t, "late.bin", file)
	})
}

func TestHistoryCanBeSentAgainAfterFilesAreExpired(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1}, func(t *testing.T, w *swarmtest.World) {
		w.Honest = false // the phone warns of the deleted files
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		phone := alice.link(t, w, "phone")
		to, file := alice.Device(phone.Account().Device), noise(1, 200_000)
		time.Sleep(time.Minute)
		phone.stop()
		alice.stored(t, alice.sends(t, bob.id(), "photo.bin", file))
		alice.stored(t, alice.writes(t, bob.id(), fmt.Sprintf("%x", noise(2, 15_000))))
		must(t, "send the history", to.SendHistory(patient(t)))
		time.Sleep(time.Minute)
		if deleted, err := w.ExpireFiles(patient(t), cluster.FileExpiry{Until: time.Now()}); err != nil || deleted.Files != 3 {
			t.Fatalf("got %+v, %v, want the file, and the history's texts and files", deleted, err)
		}
		phone.reopen(t)
		m := phone.gets(t, "photo.bin")
		time.Sleep(time.Minute)
		must(t, "send the history again", to.SendHistory(patient(t)))
		time.Sleep(time.Minute)
		phone.savesOf(t, m, "photo.bin", file)
	})
}

func TestExpiredFilesStayDeletedAfterARestore(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1}, func(t *testing.T, w *swarmtest.World) {
		w.Honest = false // to the sender, the lost chunks look like a false acknowledgement
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		bobID, file := bob.id(), noise(1, 100_000)
		bob.stop()
		send := func(name string) client.Sent {
			sent := alice.sends(t, bobID, name, file)
			alice.stored(t, sent)
			time.Sleep(time.Minute)
			return sent
		}
		restore := func(backup []byte) {
			w.Restore(t, backup, w.NodeHost(0))
			time.Sleep(5 * time.Minute)
		}
		send("flood.bin")
		forwarded := send("forwarded.bin")
		until := time.Now()
		restore(save(t, w)) // alice verifies both files after the period
		if deleted, err := w.ExpireFiles(patient(t), cluster.FileExpiry{Until: until}); err != nil || deleted.Files != 2 {
			t.Fatalf("got %+v, %v, want two files", deleted, err)
		}
		backup := save(t, w)
		own, err := alice.Messages(patient(t), client.Filter{ID: &forwarded.ID})
		must(t, "find the message", err)
		again, err := alice.Send(patient(t), bobID, client.Outgoing{Text: "again", Forward: own[0].Attachments})
		must(t, "forward", err)
		alice.stored(t, again)
		send("later.bin")
		restore(backup)
		restore(save(t, w))
		bob.reopen(t)
		// Each lost message waits for its own upload, so they arrive in any order.
		got := bob.getsAll(t, "flood.bin", "forwarded.bin", "again", "later.bin")
		for _, name := range []string{"flood.bin", "forwarded.bin"} {
			if _, err := bob.OpenAttachment(patient(t), got[name].Attachments[0]); !errors.Is(err, client.ErrNotFound) {
				t.Errorf("the deleted %s: got %v, want NotFound", name, err)
			}
		}
		bob.savesOf(t, got["again"], "forwarded.bin", file)
		bob.savesOf(t, got["later.bin"], "later.bin", file)
	})
}

func TestLostFileReturnsOnceTheLimitAllowsIt(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1}, func(t *testing.T, w *swarmtest.World) {
		w.Honest = false // to the sender, the lost chunks look like a false acknowledgement
		must(t, "set file-bytes", w.SetLimit(patient(t), "file-bytes", 1<<20))
		time.Sleep(time.Second)
		w.Off(t, 25*time.Hour)
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		bobID, file := bob.id(), noise(1, 2<<20)
		backup := save(t, w)
		raise := func() {
			must(t, "raise file-bytes", w.SetLimit(patient(t), "file-bytes", 4<<20))
			time.Sleep(5 * time.Minute)
		}
		raise()
		alice.sends(t, bobID, "large.bin", file)
		m := bob.gets(t, "large.bin")
		time.Sleep(time.Minute)
		w.Restore(t, backup, w.NodeHost(0))
		time.Sleep(5 * time.Minute)
		r, err := bob.OpenAttachment(patient(t), m.Attachments[0])
		if err == nil {
			_, err = io.Copy(io.Discard, r)
			r.Close()
		}
		if err == nil {
			t.Fatal("the file is there under the lower limit: the test missed its case")
		}
		raise()
		bob.savesOf(t, m, "large.bin", file)
	})
}
