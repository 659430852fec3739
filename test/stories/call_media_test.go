package stories

import (
	"bytes"
	"encoding/binary"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/image/vp8"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/client/callio"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// film returns an IVF file of about 400 kbit/s with a key frame each second, and the frames of one second.
func film(t *testing.T, seconds int) (file []byte, frames [][]byte) {
	t.Helper()
	second, err := os.ReadFile("testdata/second.ivf")
	must(t, "read video", err)
	frames, file = framesOf(second), slices.Clone(second[:32])
	binary.LittleEndian.PutUint32(file[16:], uint32(len(frames)))
	binary.LittleEndian.PutUint32(file[20:], 1)
	for i := range seconds * len(frames) {
		f := frames[i%len(frames)]
		file = binary.LittleEndian.AppendUint32(file, uint32(len(f)))
		file = append(binary.LittleEndian.AppendUint64(file, uint64(i)), f...)
	}
	return file, frames
}

func framesOf(ivf []byte) (frames [][]byte) {
	for ivf = ivf[min(32, len(ivf)):]; len(ivf) > 0; {
		end := 12 + binary.LittleEndian.Uint32(ivf)
		frames, ivf = append(frames, ivf[12:end]), ivf[end:]
	}
	return frames
}

// shows plays video in the background. The function that it returns waits for the end, checks that every
// frame that arrived can be decoded, and returns their share.
func shows(t *testing.T, seconds int, from, to *client.Call) func() float64 {
	t.Helper()
	file, sent := film(t, seconds)
	in, err := callio.Open(bytes.NewReader(file))
	must(t, "open video", err)
	ctx, stop := withTimeout(t, time.Duration(seconds+1)*time.Second)
	var recording bytes.Buffer
	recorded := make(chan error, 1)
	go in.Play(ctx, from)
	go func() { recorded <- callio.RecordIVF(ctx, to, &recording) }()
	return func() float64 {
		defer stop()
		must(t, "record video", <-recorded)
		got, next, decoder := framesOf(recording.Bytes()), 0, vp8.NewDecoder()
		for i, f := range got {
			if call.IsKeyFrame(f) {
				decoder.Init(bytes.NewReader(f), len(f))
				_, err := decoder.DecodeFrameHeader()
				must(t, "decode header", err)
				_, err = decoder.DecodeFrame()
				must(t, "decode key frame", err)
				next = max(slices.IndexFunc(sent, func(s []byte) bool { return bytes.Equal(s, f) }), 0)
			}
			if next >= len(sent) || !bytes.Equal(f, sent[next]) {
				t.Fatalf("frame %d does not follow from the one before it", i)
			}
			next++
		}
		return float64(len(got)) / float64(seconds*len(sent))
	}
}

func TestSpeechAndVideoArriveThroughTwoRelays(t *testing.T) {
	const link = 40 * time.Millisecond
	withCallers(t, 5, link, func(t *testing.T, w *swarmtest.World, alice, bob *device) {
		out, in := alice.calls(t, bob.id()), bob.rings(t)
		time.Sleep(3 * time.Second)
		accepted := time.Now()
		must(t, "answer", in.Answer(call.Options{Video: true}))
		go chatter(out)
		nextAudio(t, in)
		took := time.Since(accepted)
		t.Logf("from accepting to the first audio: %v", took)
		if took > 2*time.Second {
			t.Errorf("from accepting to the first audio: got %v, want at most 2s", took)
		}
		video := shows(t, 4, in, out)
		understood(t, 4*time.Second, in, out)
		if share := video(); share < 0.98 {
			t.Errorf("got %.2f of the frames, want all but the last", share)
		}
		a, b := out.Info(), in.Info()
		peer := a.Participants[0]
		if a.Relay == b.Relay || a.Transport != "udp" || peer.Stats.Lost > 0 || !peer.Sending.Camera ||
			(peer.Stats.RTT-6*link).Abs() > 2*time.Millisecond {
			t.Errorf("got %+v and relay %s, want two relays by UDP, six links and a camera", a,
				b.Relay.Short())
		}

		in.SetSending(call.Sending{Muted: true})
		if scores := hear(t, 2*time.Second, in, out); scores[0][0] > 0.7 ||
			!out.Info().Participants[0].Sending.Muted {
			t.Errorf("muted: got the similarity %.2f and %+v", scores, out.Info().Participants)
		}
	})
}

func TestCallSurvivesBadNetworks(t *testing.T) {
	testenv.Extended(t)
	const link = 10 * time.Millisecond
	withCallers(t, 3, link, func(t *testing.T, w *swarmtest.World, alice, bob *device) {
		out, in := alice.talksTo(t, bob)

		w.Net.Shape(memnet.Quality{Delay: link, Jitter: link, Loss: 0.1}, "alice")
		video := shows(t, 6, out, in)
		// Scheduling decides which packets are lost, and now and then a quarter of those in one window are.
		// TestSpeechSurvivesRandomLoss in callio checks each window, with a fixed pattern of loss.
		scores := hear(t, 30*time.Second, out, in)[0]
		t.Logf("similarity %.2f", scores)
		mean := 0.0
		for _, score := range scores {
			mean += score / float64(len(scores))
		}
		if mean < 0.9 {
			t.Errorf("with 10%% loss: got the similarities %.2f, want a mean of at least 0.9", scores)
		}
		if share := video(); share < 0.5 {
			t.Errorf("with 10%% loss: got %.2f of the frames, want most", share)
		}

		w.Net.Shape(memnet.Quality{Delay: link, Rate: memnet.Mbit / 4}, "alice")
		video = shows(t, 14, out, in)
		time.Sleep(4 * time.Second) // the sender has to find out
		understood(t, 8*time.Second, out, in)
		if share := video(); share == 0 || share > 0.5 {
			t.Errorf("on a narrow path: got %.2f of the frames, want some", share)
		}

		w.Net.Shape(memnet.Quality{Delay: link}, "alice")
		w.Net.Host("alice").BlockPackets(true)
		time.Sleep(2 * time.Second)
		understood(t, 2*time.Second, in, out)
		if got := out.Info(); got.Transport != "tls" || got.State != call.Active {
			t.Errorf("without UDP: got %+v, want an active call by TLS", got)
		}
		out.Hangup()
		<-in.Done()
		out, in = alice.talksTo(t, bob)
		understood(t, 2*time.Second, out, in)
	})
}

// The listener's jitter buffer shrinks between key frames that are seconds apart, so it cannot absorb a burst.
func TestRareKeyFramesDoNotInterruptSpeechOnANarrowPath(t *testing.T) {
	testenv.Extended(t)
	const link = 10 * time.Millisecond
	withCallers(t, 3, link, func(t *testing.T, w *swarmtest.World, alice, bob *device) {
		out, in := alice.talksTo(t, bob)
		time.Sleep(time.Second) // to measure the round trip of the idle path
		w.Net.Shape(memnet.Quality{Delay: link, Rate: memnet.Mbit / 4}, "alice")
		shows(t, 4, out, in)()
		time.Sleep(3 * time.Second) // for the path's queue to drain

		_, frames := film(t, 1)
		for _, after := range []time.Duration{time.Second, 5 * time.Second, 9 * time.Second} {
			time.AfterFunc(after, func() { out.WriteVideo(frames[0]) })
		}
		understood(t, 12*time.Second, out, in)
		if got := len(in.Video()); got < 2 {
			t.Errorf("got %d of 3 key frames, want all but the last", got)
		}
	})
}

func TestCallSurvivesItsRelayAndNoticesADeadPeer(t *testing.T) {
	testenv.Extended(t)
	withCallers(t, 5, 40*time.Millisecond, func(t *testing.T, w *swarmtest.World, alice, bob *device) {
		out, in := alice.talksTo(t, bob)
		go chatter(out)
		go chatter(in)
		time.Sleep(3 * time.Second)
		relay, _ := w.Index(out.Info().Relay)
		killed := time.Now()
		w.Net.Partition(w.NodeHost(relay))
		time.Sleep(300 * time.Millisecond)
		nextAudio(t, in)
		nextAudio(t, out)
		gap := time.Since(killed)
		t.Logf("audio returned after %v", gap)
		if a, b := out.Info(), in.Info(); gap > 2*time.Second || a.Relay == b.Relay {
			t.Errorf("audio returned after %v on %s and %s, want 2s and two relays", gap, a.Relay.Short(),
				b.Relay.Short())
		}
		w.Net.Partition("bob")
		time.Sleep(1500 * time.Millisecond)
		if got := out.Info().State; got != call.Reconnecting {
			t.Errorf("in silence the call is %s, want reconnecting", got)
		}
		time.Sleep(20 * time.Second)
		w.Net.Heal()
		nextAudio(t, in)
		time.Sleep(time.Second)
		w.Net.Partition("bob")
		ends(t, out, call.Lost, 31*time.Second)
		w.Net.Heal()
		ends(t, in, call.Lost, 5*time.Second)
		time.Sleep(time.Minute)
		for peer, d := range map[ident.AccountID]*device{bob.id(): alice, alice.id(): bob} {
			rows, err := d.Messages(patient(t), client.Filter{Conversation: peer.String(), Calls: true})
			if err != nil || len(rows) != 1 || !strings.Contains(rows[0].Text, "connection lost after") {
				t.Errorf("got the rows %v (%v), want one of a dropped call", rows, err)
			}
		}
	})
}

func TestTestCallReturnsSpeechAndLeavesNoRow(t *testing.T) {
	withCallers(t, 3, shortLink, func(t *testing.T, w *swarmtest.World, alice, _ *device) {
		c := alice.calls(t, alice.id())
		active(t, c)
		video := shows(t, 2, c, c)
		understood(t, 2*time.Second, c, c)
		if share := video(); share < 0.8 {
			t.Errorf("got %.2f of the frames back", share)
		}
		if notes := strings.Join(c.Info().Notes, ";"); !strings.Contains(notes, "mailbox") {
			t.Errorf("on three nodes got the notes %q, want one about the mailbox", notes)
		}
		c.Hangup()
		haveRows(t, alice.id(), nil, alice)
	})
}
