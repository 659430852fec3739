package stories

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/client/callio"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/media/speech"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// intelligible is the least correlation of loudness between what is said and what is heard.
const intelligible = 0.85

// withCallers runs a story with two contacts on a cluster whose links all have the given delay.
func withCallers(t *testing.T, nodes int, delay time.Duration,
	story func(t *testing.T, w *swarmtest.World, alice, bob *device)) {
	testenv.Slow(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: nodes, Swarms: 1}, func(t *testing.T, w *swarmtest.World) {
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		alice.knows(t, bob)
		bob.knows(t, alice)
		w.Net.Shape(memnet.Quality{Delay: delay})
		story(t, w, alice, bob)
	})
}

func (d *device) calls(t *testing.T, peer ident.Peer) *client.Call {
	t.Helper()
	c, err := d.StartCall(patient(t), peer, call.Options{})
	must(t, d.cfg.Label+" calls", err)
	return c
}

func (d *device) rings(t *testing.T) *client.Call {
	t.Helper()
	c, err := d.IncomingCall(patient(t))
	must(t, d.cfg.Label+" rings", err)
	return c
}

func active(t *testing.T, calls ...*client.Call) {
	t.Helper()
	for _, c := range calls {
		if err := c.WaitActive(patient(t)); err != nil {
			t.Fatalf("connect: %v: %+v", err, c.Info())
		}
	}
}

// talksTo returns both ends of an active call.
func (d *device) talksTo(t *testing.T, callee *device) (out, in *client.Call) {
	t.Helper()
	out, in = d.calls(t, callee.id()), callee.rings(t)
	must(t, "answer", in.Answer(call.Options{}))
	active(t, out, in)
	return out, in
}

// ends waits for the end of a call, and checks its reason and how long it took from now.
func ends(t *testing.T, c *client.Call, want call.Reason, within time.Duration) {
	t.Helper()
	select {
	case <-c.Done():
	case <-time.After(within):
		t.Fatalf("after %v the call is %s, want it ended with %s", within, c.Info().State, want)
	}
	if info := c.Info(); info.Reason != want {
		t.Errorf("the call ended with %s (%v), want %s", info.Reason, info.Cause, want)
	}
}

// haveRows checks the rows of calls on devices, once copies have had time to arrive.
func haveRows(t *testing.T, peer ident.Peer, want []string, devices ...*device) {
	t.Helper()
	time.Sleep(8 * time.Second)
	for _, d := range devices {
		all, err := d.Messages(patient(t), client.Filter{Conversation: peer.String()})
		must(t, "read messages", err)
		var got []string
		for _, m := range all {
			if m.Unsupported || m.Notice != nil && m.Notice.Call != nil {
				got = append(got, m.Text)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s has the rows %q, want %q", d.cfg.Label, got, want)
		}
	}
}

// hear plays speech at one end, and returns its similarity at the others, for each 2 s.
func hear(t *testing.T, d time.Duration, from *client.Call, to ...*client.Call) (scores [][]float64) {
	t.Helper()
	said := speech.Synthesize(d, 1)
	ctx, stop := withTimeout(t, d+client.EchoDelay+time.Second)
	defer stop()
	heard := make(chan []float32)
	for _, c := range to {
		go func() {
			var all []float32
			_ = callio.Listen(ctx, c, func(samples []float32) error {
				all = append(all, samples...)
				return nil
			})
			heard <- all
		}()
	}
	must(t, "play", callio.Samples(said).Play(ctx, from))
	for range to {
		scores = append(scores, speech.Similarity(said, <-heard, 2*time.Second))
	}
	return scores
}

func understood(t *testing.T, d time.Duration, from *client.Call, to ...*client.Call) {
	t.Helper()
	for _, scores := range hear(t, d, from, to...) {
		t.Logf("similarity %.2f", scores)
		if len(scores) != int(d/(2*time.Second)) || slices.Min(scores) < intelligible {
			t.Errorf("got the similarities %.2f, want all above %v", scores, intelligible)
		}
	}
}

// chatter sends a packet every 20 ms until the call ends.
func chatter(c *client.Call) {
	for tick := time.Tick(20 * time.Millisecond); ; {
		c.WriteAudio([]byte{0xf8, 0xff, 0xfe})
		select {
		case <-tick:
		case <-c.Done():
			return
		}
	}
}

// nextAudio discards what has arrived, and waits for the next packet.
func nextAudio(t *testing.T, c *client.Call) {
	t.Helper()
	for range len(c.Audio()) {
		<-c.Audio()
	}
	select {
	case <-c.Audio():
	case <-c.Done():
		t.Fatalf("the call ended without audio: %+v", c.Info())
	}
}

func withTimeout(t *testing.T, d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(t.Context(), d)
}
