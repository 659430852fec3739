package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/sealedfile"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// lost is a file that the nodes will have dropped.
type lost struct {
	name string
	size int
}

func (f lost) data() []byte { return bytes.Repeat([]byte(f.name), f.size)[:f.size] }

func (f lost) file() client.File { return client.File{Name: f.name, Data: bytes.NewReader(f.data())} }

// losesFiles has Bob send files to Alice, who reads them, and then lets days pass until no node has any.
func losesFiles(t *testing.T, alice, bob *device, files ...lost) {
	t.Helper()
	for _, f := range files {
		_, err := bob.Send(patient(t), alice.id(), client.Outgoing{Text: f.name,
			Files: []client.File{{Name: f.name, Data: bytes.NewReader(f.data())}}})
		must(t, err)
		alice.message(t, f.name)
		must(t, alice.reads(t, f))
	}
	time.Sleep(15 * 24 * time.Hour)
}

// reads reads the file of the message with its name.
func (d *device) reads(t *testing.T, f lost) error {
	t.Helper()
	all, err := d.Search(patient(t), client.Search{Text: f.name})
	must(t, err)
	if len(all) != 1 || len(all[0].Attachments) != 1 {
		t.Fatalf("%s: got messages %+v, want one with a file", f.name, all)
	}
	in, err := d.OpenAttachment(patient(t), all[0].Attachments[0])
	if err != nil {
		return err
	}
	defer in.Close()
	got, err := io.ReadAll(in)
	if err == nil && !bytes.Equal(got, f.data()) {
		return fmt.Errorf("%s has %d other bytes", f.name, len(got))
	}
	return err
}

// TestLinkedDeviceGetsFilesThatTheNodesDropped: the small ones first, up to the limit; of the rest it says
// how to get them.
func TestLinkedDeviceGetsFilesThatTheNodesDropped(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, words := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		small, film, large := lost{"small", 10}, lost{"film", 5_000_000}, lost{"large", 6_000_000}
		losesFiles(t, alice, bob, large, small, film)
		alice.LimitHistoryFiles(6_000_000)
		phone := link(t, m, alice, words, "phone")
		h := phone.whole(t)
		if h.Files != h.FilesTotal || h.Files < 5_000_010 || h.Files > 6_000_000 || h.FilesLeft != 1 {
			t.Errorf("got %+v, want two of three files", h)
		}
		must(t, phone.reads(t, small))
		must(t, phone.reads(t, film))
		err := phone.reads(t, large)
		if !errors.Is(err, client.ErrNotFound) || !strings.Contains(err.Error(), "device history-send") {
			t.Errorf("over the limit: got %v, want that it is gone and how to get it", err)
		}

		alice.LimitHistoryFiles(client.AllHistoryFiles)
		must(t, alice.Device(phone.Account().Device).SendHistory(patient(t)))
		phone.whole(t)
		must(t, phone.reads(t, large))
	})
}

// TestFilesOfAHistoryResumeAfterKills kills who hands files over, and then who gets them, each in the middle of
// one.
func TestFilesOfAHistoryResumeAfterKills(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		var nets [2]*tapped
		configOf := func(i int, label string) client.Config {
			cfg := config(t, m, label)
			nets[i] = &tapped{}
			cfg.SetNetwork(func(inner client.Network) client.Network {
				nets[i].Network = inner
				return nets[i]
			})
			return cfg
		}
		// dies kills a device when the nodes have answered n more requests about files.
		dies := func(i int, d *device, n int) (dead chan struct{}) {
			dead = make(chan struct{})
			nets[i].tap(func(purpose string, _ *envelope.Request, _ *envelope.Response) error {
				if purpose != core.PurposeFile {
					return nil
				}
				if n--; n == 0 {
					d.SetStoreHook(func(string) error { return errors.New("killed") })
					close(dead)
				}
				if n <= 0 {
					return errLost
				}
				return nil
			})
			return dead
		}
		again := func(i int, d *device, dead chan struct{}) *device {
			<-dead
			d.kill(t)
			nets[i].tap(nil)
			return d.reopen(t)
		}

		alice, words := createWith(t, configOf(0, "Alice"), "Alice")
		bob, _ := create(t, m, "Bob")
		film, large := lost{"film", 5_000_000}, lost{"large", 11_000_000}
		losesFiles(t, alice, bob, film, large)
		dead := dies(0, alice, 100)
		phone := linkWith(t, configOf(1, "phone"), alice, words)
		<-dead
		phoneDead := dies(1, phone, 100)
		again(0, alice, dead)
		phone = again(1, phone, phoneDead)
		awaitHistory(t, phone)
		must(t, phone.reads(t, film))
		must(t, phone.reads(t, large))
	})
}

// The new device's queue fetches what the sender lacks, and leaves it the rest.
func TestLinkedDeviceGetsRecentFilesOnce(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		_, alice, bob, words := keeping(t, m)
		bob.sendFile(t, alice.id(), lost{"freed", 10})
		_, err := alice.Conversation(bob.id()).FreeFiles(patient(t), client.Freeing{})
		must(t, err)
		bob.sendFile(t, alice.id(), lost{"photo", keptSize})
		alice.sendFile(t, bob.id(), lost{"film", 2 * keptSize})
		k := new(keeper)
		phone := linkWith(t, k.config(t, m, "phone"), alice, words)
		if h := phone.whole(t); h.Files != h.FilesTotal || h.Files < 3*keptSize || h.FilesLeft > 0 {
			t.Errorf("got %+v, want both files", h)
		}
		phone.wantFiles(t, "after the history", "freed photo film")
		if got, once := k.chunks.Load(), int64(sealedfile.Chunks(3*keptSize)); got > once*12/10 {
			t.Errorf("fetched %d chunks, want about %d", got, once)
		}
	})
}

func TestHistoryHasNoLimitForFiles(t *testing.T) {
	testenv.Long(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, words := create(t, m, "Alice")
		files := []lost{{"first", 80e6}, {"second", 80e6}, {"third", 80e6}}
		for _, f := range files {
			alice.sendFile(t, alice.id(), f)
		}
		phone := link(t, m, alice, words, "phone")
		phone.whole(t)
		phone.wantFiles(t, "after the history", "first second third")
		must(t, phone.reads(t, files[0]))
	})
}

// A receiver without room gets all messages, and its sender does not fill the nodes meanwhile.
func TestFilesOfAHistoryWaitForRoom(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		const bundle = 3 << 16
		m.Directory().Params.QuotaBytes = bundle * 4 / 3
		cfg := config(t, m, "Alice")
		cfg.SendAhead(5 * bundle)
		alice, words := createWith(t, cfg, "Alice")
		film := lost{"film", 12 * bundle}
		alice.sendFile(t, alice.id(), film)
		k := new(keeper)
		phoneCfg := k.config(t, m, "phone")
		k.disk.Store(bundle)
		phone := linkWith(t, phoneCfg, alice, words)
		phone.next(t, "the notice", func(e client.Event) bool {
			return e.Kind == client.EventNotice && strings.Contains(e.Text, "out of space")
		})
		time.Sleep(10 * time.Minute)
		sent, err := alice.Histories(patient(t))
		must(t, err)
		if h := sent[0]; h.Done || h.Files != 5*bundle {
			t.Errorf("the sender has %+v, want %d bytes stored", h, 5*bundle)
		}
		if phone.attachment(t, film).Downloaded || bytesOfFiles(phoneCfg.Dir) > 0 {
			t.Errorf("the receiver has %d bytes of files, want none", bytesOfFiles(phoneCfg.Dir))
		}
		k.disk.Store(1e9)
		time.Sleep(10 * time.Minute)
		phone.wantFiles(t, "with more room", "film")
		must(t, phone.reads(t, film))
	})
}

func TestSenderOfAHistoryLearnsFromTheNodesWhatWasTaken(t *testing.T) {
	testenv.Long(t)
	onNodes(t, func(t *testing.T, w *swarmtest.World) {
		cfg := config(t, w, "Alice")
		cfg.SendAhead(4 << 20)
		alice, words := createWith(t, cfg, "Alice")
		alice.sendFile(t, alice.id(), lost{"film", 9e6})
		phone := link(t, w, alice, words, "phone")
		time.Sleep(2 * time.Minute)
		phone.wantFiles(t, "after the history", "film")
	})
}
