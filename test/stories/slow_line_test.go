package stories

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// onSlowLine limits a host's line and runs a transfer of size bytes. It fails if the busier direction carries
// much more than that, or if the transfer takes much longer than the line needs, in fake time.
func onSlowLine(t *testing.T, w *swarmtest.World, host string, rate, size int, transfer func()) {
	t.Helper()
	w.Net.Shape(memnet.Quality{Delay: 20 * time.Millisecond, Rate: rate}, host)
	sentBefore, receivedBefore := w.Net.Host(host).Traffic()
	began := time.Now()
	transfer()
	sent, received := w.Net.Host(host).Traffic()
	took, carried := time.Since(began), max(sent-sentBefore, received-receivedBefore)
	// Padding and cells add a fifth, and each circuit some 50 kB.
	most := int64(size)*5/4 + 300_000
	limit := time.Duration(most)*time.Second/time.Duration(rate)*5/4 + 10*time.Second
	t.Logf("%s: %d bytes at %d kbit/s: %d on the line, %v", host, size, rate/125, carried, took)
	if carried > most || took > limit {
		t.Errorf("%s: got %d bytes on the line in %v, want at most %d in %v", host, carried, took, most, limit)
	}
}

func TestFilesCrossASlowLineOnce(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	for _, c := range []struct{ rate, size int }{
		{2 * memnet.Mbit, 5_000_000}, {memnet.Mbit, 2_000_000}, {memnet.Mbit / 4, 2_000_000},
		{memnet.Mbit / 15, 500_000},
	} {
		t.Run(fmt.Sprint(c.rate/125, "kbit"), func(t *testing.T) {
			testenv.LongExcept(t, "250kbit")
			swarmtest.Bubble(t, node.EmbeddedConfig{}, func(t *testing.T, w *swarmtest.World) {
				alice, bob := create(t, w, "alice"), create(t, w, "bob")
				file := noise(1, c.size)
				var m client.Message
				onSlowLine(t, w, "alice", c.rate, c.size, func() {
					alice.sends(t, bob.id(), "file.bin", file)
					time.Sleep(3 * time.Second)
					alice.writes(t, bob.id(), "overtakes the file")
					bob.gets(t, "overtakes the file")
					m = bob.gets(t, "file.bin")
				})
				onSlowLine(t, w, "bob", c.rate, c.size, func() { bob.savesOf(t, m, "file.bin", file) })
			})
		})
	}
}

// The backlog needs about 50 s of the line.
func TestTextsPassTheDownloadQueueOnASlowLine(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{}, func(t *testing.T, w *swarmtest.World) {
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		w.Net.Shape(memnet.Quality{Delay: 20 * time.Millisecond, Rate: memnet.Mbit}, "bob")
		befriend(t, alice, bob)
		for i := range 5 {
			name := fmt.Sprint("photo-", i)
			alice.sends(t, bob.id(), name, noise(1, 1_000_000))
			bob.gets(t, name)
		}
		defer bob.StartDownloads(client.DefaultDownloadSize)()
		for i := range 8 {
			time.Sleep(3 * time.Second)
			began, text := time.Now(), fmt.Sprint("text ", i)
			alice.writes(t, bob.id(), text)
			bob.gets(t, text)
			if took := time.Since(began); took > 2*time.Second {
				t.Errorf("%s took %v beside the queue", text, took)
			}
		}
		if s, err := bob.Storage(patient(t)); err != nil || s.Queued == 0 || s.Files == 0 {
			t.Errorf("got %+v, %v, want a queue that is at work", s, err)
		}
	})
}

func TestUploadSurvivesALineThatBecomesSlow(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{}, func(t *testing.T, w *swarmtest.World) {
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		w.Net.Shape(memnet.Quality{Delay: 20 * time.Millisecond, Rate: 50 * memnet.Mbit}, "alice")
		sent := alice.sends(t, bob.id(), "file.bin", noise(1, 6_000_000))
		alice.halfway(t)
		// The second half, and once more the chunks that were in flight.
		onSlowLine(t, w, "alice", memnet.Mbit/2, 4_000_000, func() { alice.stored(t, sent) })
	})
}

const maxText = client.MaxText

func TestLongMessagesAndHistoriesCrossASlowLine(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{}, func(t *testing.T, w *swarmtest.World) {
		const count, rate = 16, memnet.Mbit / 8
		alice := create(t, w, "alice")
		alice.KeepHistory(true)
		bob := create(t, w, "bob")
		onSlowLine(t, w, "alice", rate, 2*count*maxText*3/2, func() { // with the copies for own devices
			var sent []client.Sent
			for i := range count {
				sent = append(sent, alice.writes(t, bob.id(), fmt.Sprintf("%02d", i)+strings.Repeat("x", maxText-2)))
			}
			for _, s := range sent {
				alice.stored(t, s)
			}
		})
		time.Sleep(time.Minute)
		phone := alice.link(t, w, "phone")
		phone.stop()
		onSlowLine(t, w, "alice", rate, count*maxText*3/2, func() {
			must(t, "send history", alice.Device(phone.Account().Device).SendHistory(patient(t)))
			must(t, "wait until it is stored", alice.WaitHistoriesSent(patient(t)))
		})
		onSlowLine(t, w, "phone", rate, count*maxText*3/2, func() {
			phone.reopen(t)
			phone.next(t, "the history", func(e client.Event) bool {
				return e.Kind == client.EventHistory && e.History.Done
			})
		})
		if got := len(phone.texts(t, bob.id().String())); got != count {
			t.Errorf("the new device has %d messages, want %d", got, count)
		}
	})
}

// The receiver takes the line for fast, so it requests all chunks at once and builds parallel circuits, whose
// responses queue behind the chunks. Only some paths get parallel circuits, hence the several receivers.
func TestDownloadOnALineThatBecameSlowRepeatsNoChunk(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{}, func(t *testing.T, w *swarmtest.World) {
		const size, most = 500_000, 600_000
		alice, file := create(t, w, "alice"), noise(1, size)
		for i := range 6 {
			host := fmt.Sprint("receiver-", i)
			receiver := create(t, w, host)
			alice.sends(t, receiver.id(), "file.bin", file)
			m := receiver.gets(t, "file.bin")
			w.Net.Shape(memnet.Quality{Delay: 20 * time.Millisecond, Rate: memnet.Mbit / 15}, host)
			_, before := w.Net.Host(host).Traffic()
			receiver.savesOf(t, m, "file.bin", file)
			if _, after := w.Net.Host(host).Traffic(); after-before > most {
				t.Errorf("%s: received %d bytes for a file of %d, want at most %d", host, after-before, size, most)
			}
			receiver.stop()
		}
	})
}
