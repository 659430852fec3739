package client_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// patience bounds every wait of these tests; nothing is expected to take that long.
const patience = 5 * time.Minute

func patient(t testing.TB) context.Context {
	t.Helper()
	ctx, stop := context.WithTimeout(t.Context(), patience)
	t.Cleanup(stop)
	return ctx
}

// one is the cluster that tests without faults share: starting one costs more than most of them.
var one struct {
	sync.Mutex
	*swarmtest.Cluster
}

func TestMain(m *testing.M) {
	testenv.SideBySide(4)
	flag.Parse()
	if skip := flag.Lookup("test.skip").Value; testing.Short() && skip.String() == "" {
		_ = skip.Set("^Example") // each starts a cluster, and cannot skip itself
	}
	code := m.Run()
	if one.Cluster != nil {
		if err := one.Close(); err != nil {
			fmt.Fprintln(os.Stderr, "close cluster:", err)
			code = 1
		}
	}
	prepared.remove()
	os.Exit(code)
}

// parallel holds the tests that run side by side.
var parallel sync.Map

// shared returns the cluster of the tests that ask something of nodes, make accounts of their own and break
// nothing. They run side by side from the first call on, since most of their time they wait. It is not for
// use in a synctest bubble.
func shared(t testing.TB) *swarmtest.Cluster {
	t.Helper()
	swarmtest.Full(t)
	if t, ok := t.(*testing.T); ok {
		if _, already := parallel.LoadOrStore(t, true); !already {
			t.Parallel()
		}
	}
	one.Lock()
	defer one.Unlock()
	if one.Cluster == nil {
		e, err := node.StartEmbedded(patient(t), node.EmbeddedConfig{NoOps: true})
		if err != nil {
			t.Fatalf("start cluster: %v", err)
		}
		one.Cluster = &swarmtest.Cluster{Embedded: e}
	}
	return one.Cluster
}

// home is where accounts are made: on a cluster, or on mailboxes without nodes.
type home interface{ ClusterFile() *directory.ClusterFile }

type mailboxes struct{ *clustertest.Mailboxes }

func (mailboxes) Status() client.NetReport { return client.NetReport{Connected: true} }

// alone returns mailboxes of its own to a parallel test on the real clock. It is for tests whose subtests
// share an account, which a bubble does not allow; others use inFakeTime.
func alone(t *testing.T) home {
	t.Helper()
	t.Parallel()
	return mailboxes{clustertest.New()}
}

// inFakeTime plays a story with mailboxes that nobody shares in a synctest bubble, beside other tests.
func inFakeTime(t *testing.T, story func(t *testing.T, m mailboxes)) {
	t.Helper()
	prepared.play(t, story)
}

// onNodes runs a story against a cluster of its own, in fake time, beside other tests.
func onNodes(t *testing.T, story func(t *testing.T, w *swarmtest.World)) {
	t.Helper()
	testenv.Slow(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{}, story)
}

// onAnyNodes is onNodes for a story that is not about nodes, and usually gets only one.
func onAnyNodes(t *testing.T, story func(t *testing.T, w *swarmtest.World)) {
	t.Helper()
	testenv.Slow(t)
	swarmtest.Bubble(t, swarmtest.ForClients(t), story)
}

// device is a client that runs.
type device struct {
	*client.Client
	events *client.Subscription
	cfg    client.Config
	stop   func()
	killed bool
}

// run starts an opened client and ends it with the test.
func run(t testing.TB, c *client.Client, cfg client.Config) *device {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	d := &device{Client: c, events: c.Events(), cfg: cfg}
	ended := make(chan error, 1)
	go func() { ended <- c.Run(ctx) }()
	stopped := false
	d.stop = func() {
		if stopped {
			return
		}
		stopped = true
		cancel()
		if err := <-ended; err != nil && !d.killed {
			t.Errorf("run: %v", err)
		}
		if err := c.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
	}
	t.Cleanup(d.stop)
	return d
}

// kill ends a device as kill -9 would: whatever it still does is not written.
func (d *device) kill(t testing.TB) {
	t.Helper()
	d.SetStoreHook(func(string) error { return errors.New("killed") })
	d.killed = true
	d.stop()
}

// reopen ends a device and starts it again from its disk.
func (d *device) reopen(t testing.TB) *device {
	t.Helper()
	d.stop()
	c, err := client.Open(d.cfg)
	if err != nil {
		t.Fatalf("open: %v", err)
	}
	return run(t, c, d.cfg)
}

// damage changes what lies on a device's disk, and starts it again.
func (d *device) damage(t testing.TB, how func(*client.Client) error) *device {
	t.Helper()
	d.stop()
	c, err := client.Open(d.cfg)
	if err == nil {
		err = errors.Join(how(c), c.Close())
	}
	if err != nil {
		t.Fatalf("damage: %v", err)
	}
	return d.reopen(t)
}

// create returns the only device of a new account, and its recovery phrase. Tests of the creation itself use createWith,
// because this may copy a prepared account.
func create(t testing.TB, cluster home, name string) (*device, string) {
	t.Helper()
	if d, words, ok := copyPrepared(t, cluster, name); ok {
		return d, words
	}
	return createWith(t, config(t, cluster, name+"-1"), name)
}

func createWith(t testing.TB, cfg client.Config, name string) (*device, string) {
	t.Helper()
	c, words, err := client.Create(patient(t), cfg, name)
	if err != nil {
		t.Fatalf("create %s: %v", name, err)
	}
	return run(t, c, cfg), words
}

func createTapped(t testing.TB, cluster home, name string, n *tapped) *device {
	t.Helper()
	cfg := config(t, cluster, name+"-1")
	cfg.SetNetwork(func(inner client.Network) client.Network {
		n.Network = inner
		return n
	})
	d, _ := createWith(t, cfg, name)
	return d
}

// config is that of a new profile, with short delays.
func config(t testing.TB, cluster home, label string) client.Config {
	t.Helper()
	cfg := client.Config{Dir: t.TempDir(), Cluster: cluster.ClusterFile(), Label: label}
	cfg.Hurry()
	if m, ok := cluster.(mailboxes); ok {
		cfg.SetNetwork(func(client.Network) client.Network { return m })
	}
	if w, ok := cluster.(*swarmtest.World); ok {
		cfg.Dial = w.Dialer("clients")
	}
	return cfg
}

// next returns the next event that want accepts.
func (d *device) next(t testing.TB, what string, want func(client.Event) bool) client.Event {
	t.Helper()
	ctx := patient(t)
	for {
		e, err := d.events.Next(ctx)
		if err != nil {
			t.Fatalf("wait for %s: %v", what, err)
		}
		if want(e) {
			return e
		}
	}
}

func (d *device) message(t testing.TB, text string) client.Message {
	t.Helper()
	return *d.next(t, "message "+text, func(e client.Event) bool {
		return e.Kind == client.EventMessage &&
			e.Message.Text == text
	}).Message
}

func (d *device) send(t testing.TB, to ident.Peer, text string) client.Sent {
	t.Helper()
	s, err := d.Send(patient(t), to, client.Outgoing{Text: text})
	if err != nil {
		t.Fatalf("send %q: %v", text, err)
	}
	return s
}

func (d *device) id() ident.AccountID { return d.Account().ID }

func TestMessageTravelsAndIsAcknowledged(t *testing.T) {
	cluster := shared(t)
	alice, _ := create(t, cluster, "Alice")
	bob, _ := create(t, cluster, "Bob")
	sent := alice.send(t, bob.id(), "hello")
	got := bob.message(t, "hello")
	if got.From != alice.id() || got.FromName != "Alice" || !got.Request || got.Unverified ||
		got.ID != sent.ID {
		t.Errorf("got %+v, want a verified request from Alice with ID %s", got, sent.ID)
	}
	r, err := alice.Wait(patient(t), sent.ID, client.StateStored)
	if err != nil || r.Replicas != 2 || r.Path[0] == r.Path[1] || r.Path[1] == r.Path[2] {
		t.Errorf("receipt: got %+v, %v, want 2 replicas and three hops", r, err)
	}
	bob.send(t, alice.id(), "hi")
	if got := alice.message(t, "hi"); got.Request || got.From != bob.id() {
		t.Errorf("answer: got %+v, want no request from Bob", got)
	}
	second := alice.send(t, bob.id(), "how are you?")
	if got := bob.message(t, "how are you?"); got.Request {
		t.Errorf("after an answer: got a request, want none")
	}
	if r, err := alice.Wait(patient(t), second.ID, client.StateDelivered); err != nil {
		t.Errorf("delivered receipt: got %+v, %v", r, err)
	}
	if err := alice.Idle(patient(t)); err != nil {
		t.Errorf("idle: %v", err)
	}
}

func TestUnknownAccountIsNotFound(t *testing.T) {
	onAnyNodes(t, func(t *testing.T, cluster *swarmtest.World) {
		alice, _ := create(t, cluster, "Alice")
		stranger := alice.id()
		for { // a point of the curve that nobody owns
			stranger[5]++
			if _, err := alice.Send(patient(t), stranger, client.Outgoing{Text: "x"}); err == nil {
				break
			} else if !errors.Is(err, fault.NotFound) {
				t.Fatalf("send to no point: got %v, want not found", err)
			}
		}
		sent := alice.send(t, stranger, "anybody?")
		if r, err := alice.Wait(patient(t), sent.ID, client.StateStored); !errors.Is(err, fault.NotFound) ||
			r.State != client.StateFailed {
			t.Errorf("wait: got %+v, %v, want failed, not found", r, err)
		}
		if _, err := alice.AddContact(patient(t), stranger, "ghost"); !errors.Is(err, fault.NotFound) {
			t.Errorf("add contact: got %v, want not found", err)
		}
	})
}
