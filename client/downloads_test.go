package client_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/sealedfile"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// keeper is the surroundings of a device whose download queue is on.
type keeper struct {
	net     tapped
	disk    atomic.Int64 // its size in bytes; only files take any of it
	chunks  atomic.Int64 // answers to requests for chunks
	failAt  atomic.Int64 // from this answer on they are lost; 0: never
	stalled chan struct{}
}

const keptSize = 1_000_000

func (k *keeper) config(t *testing.T, m mailboxes, label string) client.Config {
	cfg := config(t, m, label)
	cfg.DownloadSize = keptSize
	k.disk.Store(1e9)
	k.stalled = make(chan struct{}, 1)
	cfg.SetDisk(func(dir string) (free, total int64, err error) {
		return k.disk.Load() - bytesOfFiles(dir), k.disk.Load(), nil
	})
	cfg.SetNetwork(func(inner client.Network) client.Network {
		k.net.Network = inner
		return &k.net
	})
	k.net.tap(func(purpose string, r *envelope.Request, _ *envelope.Response) error {
		if _, read := r.Ops[0].(envelope.RetrieveKey); purpose != core.PurposeFile || !read {
			return nil
		}
		if at := k.failAt.Load(); at > 0 && k.chunks.Load()+1 >= at {
			select {
			case k.stalled <- struct{}{}:
			default:
			}
			return errLost
		}
		k.chunks.Add(1)
		return nil
	})
	return cfg
}

func bytesOfFiles(dir string) (n int64) {
	entries, _ := os.ReadDir(filepath.Join(dir, core.FilesDir))
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			n += info.Size()
		}
	}
	return n
}

// keeping returns Alice, whose queue is on, and her contact Bob.
func keeping(t *testing.T, m mailboxes) (k *keeper, alice, bob *device, words string) {
	k = new(keeper)
	alice, words = createWith(t, k.config(t, m, "Alice"), "Alice")
	bob, _ = create(t, m, "Bob")
	befriend(t, alice, bob)
	return k, alice, bob, words
}

// sendFile sends a file in a message with its name, and waits until it is stored.
func (d *device) sendFile(t *testing.T, to ident.Peer, f lost, with ...func(*client.Outgoing)) client.Ref {
	t.Helper()
	out := client.Outgoing{Text: f.name, Files: []client.File{f.file()}}
	for _, change := range with {
		change(&out)
	}
	sent, err := d.Send(patient(t), to, out)
	must(t, err)
	_, err = d.Wait(patient(t), sent.ID, client.StateStored)
	must(t, err)
	time.Sleep(time.Second)
	return client.Ref{Author: d.id(), ID: sent.ID}
}

func (d *device) attachment(t *testing.T, f lost) client.Attachment {
	t.Helper()
	all, err := d.Search(patient(t), client.Search{Text: f.name, Limit: 1})
	if err != nil || len(all) != 1 {
		t.Fatalf("%s: got %d messages, %v", f.name, len(all), err)
	}
	return all[0].Attachments[0]
}

// wantFiles checks that of all files of its messages the device has exactly the named ones.
func (d *device) wantFiles(t *testing.T, when, want string) {
	t.Helper()
	time.Sleep(2 * time.Second)
	synctest.Wait()
	all, err := d.Messages(patient(t), client.Filter{})
	must(t, err)
	var got []string
	for _, m := range all {
		for _, a := range m.Attachments {
			if a.Downloaded {
				got = append(got, a.Name)
			}
		}
	}
	if strings.Join(got, " ") != want {
		t.Errorf("%s: %s has the files %q, want %q", when, d.cfg.Label, got, want)
	}
}

func TestQueueKeepsFilesThatNobodyOpens(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		_, alice, bob, words := keeping(t, m)
		tablet := link(t, m, alice, words, "tablet")
		group := bob.group(t, "club").ID
		bob.add(t, group, alice)
		direct, posted, own := lost{"direct", keptSize}, lost{"posted", 100}, lost{"own", 100}
		large := lost{"large", keptSize + 1}
		bob.sendFile(t, alice.id(), direct)
		bob.sendFile(t, group, posted)
		tablet.sendFile(t, bob.id(), own)
		bob.sendFile(t, alice.id(), large)
		must(t, alice.WaitDownloads(patient(t)))
		alice.wantFiles(t, "with the queue", "direct posted own")
		bob.wantFiles(t, "without it", "direct posted large")

		must(t, alice.SetDownloadSize(patient(t), 2*keptSize))
		alice.wantFiles(t, "with a larger size", "direct posted own large")
		must(t, alice.SetDownloadSize(patient(t), 0))
		bob.sendFile(t, alice.id(), lost{"later", 1})
		alice.wantFiles(t, "with size 0", "direct posted own large")

		expiry := alice.attachment(t, large).ExpiresAt
		for _, d := range []*device{alice, bob, tablet} {
			d.stop()
		}
		time.Sleep(time.Until(expiry) + time.Hour)
		alice = alice.reopen(t)
		for _, f := range []lost{direct, posted, own, large} {
			must(t, alice.reads(t, f))
		}
	})
}

func TestQueueRunsOnlyWhileItIsStarted(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		both := friends(t, m, "Alice", "Bob")
		alice, bob := both[0], both[1]
		bob.sendFile(t, alice.id(), lost{"first", 10})
		stop := alice.StartDownloads(0)
		alice.wantFiles(t, "without a size", "")
		must(t, alice.SetDownloadSize(patient(t), 10))
		alice.wantFiles(t, "with the user's size", "first")
		stop()
		bob.sendFile(t, alice.id(), lost{"second", 10})
		alice.wantFiles(t, "after stop", "first")
	})
}

func TestFilesOfStrangersAndBlockedPeopleWait(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		k, alice, bob, _ := keeping(t, m)
		carol, _ := create(t, m, "Carol")
		carol.sendFile(t, alice.id(), lost{"request", 10})
		alice.wantFiles(t, "from a stranger", "")
		if n := k.chunks.Load(); n > 0 {
			t.Errorf("asked for %d chunks of a stranger", n)
		}
		alice.send(t, carol.id(), "welcome")
		alice.wantFiles(t, "once she is accepted", "request")

		bob.sendFile(t, alice.id(), lost{"large", keptSize + 1})
		must(t, alice.Contact(bob.id()).Block(patient(t)))
		must(t, alice.SetDownloadSize(patient(t), 2*keptSize))
		alice.wantFiles(t, "from a blocked contact", "request")
	})
}

// The device is open for a few chunks at a time.
func TestQueueResumesAfterRestarts(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		k, alice, bob, _ := keeping(t, m)
		film := lost{"film", keptSize}
		k.failAt.Store(6)
		bob.sendFile(t, alice.id(), film)
		for _, next := range []int64{11, 0} {
			<-k.stalled
			synctest.Wait()
			before := time.Now()
			alice.stop()
			if took := time.Since(before); took > 0 {
				t.Errorf("stopping waited %v for the download", took)
			}
			k.failAt.Store(next)
			time.Sleep(time.Minute)
			alice = alice.reopen(t)
			time.Sleep(time.Second)
		}
		alice.wantFiles(t, "in the third run", "film")
		must(t, alice.reads(t, film))
		if got, want := k.chunks.Load(), int64(sealedfile.Chunks(keptSize)); got != want {
			t.Errorf("fetched %d chunks, want each of %d once", got, want)
		}
	})
}

func TestStuckDownloadDelaysNothingAndEndsWithItsMessage(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		k, alice, bob, _ := keeping(t, m)
		k.failAt.Store(4)
		ref := bob.sendFile(t, alice.id(), lost{"film", keptSize})
		<-k.stalled
		before := time.Now()
		bob.send(t, alice.id(), "a text")
		alice.message(t, "a text")
		must(t, alice.Idle(patient(t)))
		if took := time.Since(before); took > time.Second {
			t.Errorf("a text beside the download took %v", took)
		}
		if bytesOfFiles(alice.cfg.Dir) == 0 {
			t.Fatal("nothing was downloaded")
		}
		_, err := alice.Message(ref).Delete(patient(t))
		must(t, err)
		k.failAt.Store(0)
		time.Sleep(time.Minute)
		if s, err := alice.Storage(patient(t)); err != nil || s.Queued > 0 || bytesOfFiles(alice.cfg.Dir) > 0 {
			t.Errorf("got %+v, %v and %d bytes of files, want nothing", s, err, bytesOfFiles(alice.cfg.Dir))
		}
	})
}

func TestQueuedFileDisappearsWithItsMessage(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		_, alice, bob, _ := keeping(t, m)
		bob.sendFile(t, alice.id(), lost{"brief", 10}, func(o *client.Outgoing) { o.Expire = &client.Timer{After: time.Minute} })
		alice.wantFiles(t, "at first", "brief")
		time.Sleep(2 * time.Minute)
		wantNoRemains(t, alice, bob)
	})
}

// The time that recipients show must be the one at which the nodes drop a file.
func TestFileExpiresWhenItSays(t *testing.T) {
	testenv.Slow(t)
	for _, keep := range []time.Duration{0, 3 * time.Hour} {
		story := func(t *testing.T, m mailboxes) {
			all := friends(t, m, "Alice", "Bob", "Carol")
			alice, bob, carol := all[0], all[1], all[2]
			f := lost{"photo", 10}
			alice.sendFile(t, bob.id(), f, func(o *client.Outgoing) { o.Keep = keep })
			time.Sleep(time.Hour)
			original := bob.attachment(t, f)
			_, err := bob.Send(patient(t), carol.id(), client.Outgoing{Text: "look", Forward: []client.Attachment{original}, Keep: keep})
			must(t, err)
			forwarded := carol.message(t, "look").Attachments[0]
			if d := forwarded.ExpiresAt.Sub(original.ExpiresAt) - time.Hour; d.Abs() > time.Minute {
				t.Errorf("keep %v: the life of the forwarded file differs by %v from that of its original", keep, d)
			}
			alice.sendFile(t, bob.id(), lost{"unread", 10}, func(o *client.Outgoing) { o.Keep = keep })
			unread := bob.attachment(t, lost{"unread", 10})
			for _, d := range all {
				d.stop()
			}
			time.Sleep(time.Until(unread.ExpiresAt) - 5*time.Minute)
			_, err = bob.reopen(t).SaveAttachment(patient(t), unread, t.TempDir())
			must(t, err)
			time.Sleep(10 * time.Minute)
			if keep == 0 {
				time.Sleep(day) // the upload's spare time
			}
			carol = carol.reopen(t)
			carol.sendFile(t, bob.id(), lost{"other", 1}) // only writes advance the clock of these mailboxes
			if _, err := carol.OpenAttachment(patient(t), forwarded); !errors.Is(err, client.ErrNotFound) {
				t.Errorf("keep %v: after its expiry: got %v, want NotFound", keep, err)
			}
		}
		t.Run(keep.String(), func(t *testing.T) { inFakeTime(t, story) })
	}
}

func TestQueueGivesUpOnAnExpiredFile(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		k, alice, bob, _ := keeping(t, m)
		alice.stop()
		bob.sendFile(t, alice.id(), lost{"fresh", 10})
		bob.sendFile(t, alice.id(), lost{"brief", 10}, func(o *client.Outgoing) { o.Keep = time.Minute })
		time.Sleep(time.Hour)
		alice = alice.reopen(t)
		time.Sleep(time.Minute)
		alice.wantFiles(t, "after one has expired", "fresh")
		asked := k.chunks.Load()
		alice.reopen(t)
		time.Sleep(time.Hour)
		if again := k.chunks.Load() - asked; again > 0 {
			t.Errorf("asked %d more times for an expired file", again)
		}
	})
}

func TestQueueStopsBeforeTheDiskIsFullAndResumes(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		k, alice, bob, _ := keeping(t, m)
		k.disk.Store(1_000_000)
		third := lost{"third", 400_000}
		for _, f := range []lost{{"first", 400_000}, {"second", 400_000}, third, {"small", 10}} {
			bob.sendFile(t, alice.id(), f)
		}
		alice.next(t, "the notice", func(e client.Event) bool {
			return e.Kind == client.EventNotice && strings.Contains(e.Text, "out of space")
		})
		alice.wantFiles(t, "on a small disk", "first second small")
		if s, err := alice.Storage(patient(t)); err != nil || !s.Paused || s.Queued != 1 || s.Free < 100_000 {
			t.Errorf("got %+v, %v, want one file waiting and a tenth of the disk free", s, err)
		}
		for what, err := range map[string]error{"wait": alice.WaitDownloads(patient(t)), "open": alice.reads(t, third)} {
			if !errors.Is(err, client.ErrLimited) {
				t.Errorf("%s: got %v, want Limited", what, err)
			}
		}
		k.disk.Store(2_000_000)
		time.Sleep(time.Minute)
		alice.wantFiles(t, "with more room", "first second third small")
		if s, err := alice.Storage(patient(t)); err != nil || s.Paused || s.Queued != 0 {
			t.Errorf("got %+v, %v, want an empty queue", s, err)
		}
	})
}
