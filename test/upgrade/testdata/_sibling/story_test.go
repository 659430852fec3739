package story

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	earlier "github.com/starling-swarm/starling/earlier/client"
	"github.com/starling-swarm/starling/earlier/internal/directory"
	"github.com/starling-swarm/starling/earlier/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// runner is a client of either release.
type runner interface {
	Run(context.Context) error
	Close() error
}

// run starts a client and gives it a minute.
func run(t *testing.T, c runner) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- c.Run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		must(t, <-ended)
		must(t, c.Close())
	})
	t.Cleanup(stop)
	time.Sleep(time.Minute)
	return stop
}

// The phone has the current release. It links a laptop of the earlier one, and sends it entries without device groups.
func TestRestoreWithAnEarlierSibling(t *testing.T) {
	for name, c := range map[string]struct {
		recent      bool // the backup is from just before the link, and not from before the account
		away        int  // months for which the laptop is off
		laptopFirst bool
	}{
		"laptop first":  {laptopFirst: true},
		"laptop absent": {away: 2},
		"recent backup": {recent: true, laptopFirst: true},
	} {
		t.Run(name, func(t *testing.T) {
			swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1, KeepDays: 90}, func(t *testing.T, w *swarmtest.World) {
				ctx := t.Context()
				restore := w.Backup(t)
				cfg := client.Config{Dir: t.TempDir(), Cluster: w.ClusterFile(), Label: "phone", Dial: w.Dialer("phone")}
				phone, _, err := client.Create(ctx, cfg, "Alice")
				must(t, err)
				stopPhone := run(t, phone)
				startPhone := func() {
					phone, err = client.Open(cfg)
					must(t, err)
					stopPhone = run(t, phone)
				}
				pass := func(months int) {
					for range months {
						stopPhone()
						w.Off(t, 30*24*time.Hour)
						startPhone()
					}
				}
				pass(6)
				if c.recent {
					restore = w.Backup(t)
				}

				laptop, laptopCfg := link(t, w, phone)
				run(t, laptop)()
				pass(c.away)
				stopPhone()
				restore()

				if !c.laptopFirst {
					startPhone()
				}
				laptop, err = earlier.Open(laptopCfg)
				must(t, err)
				run(t, laptop)
				if c.recent {
					must(t, laptop.SyncToHeads(ctx))
				}
				if c.laptopFirst {
					startPhone()
				}
				wantMail(t, w, phone, laptop)
			})
		})
	}
}

func link(t *testing.T, w *swarmtest.World, phone *client.Client) (*earlier.Client, earlier.Config) {
	encoded, err := w.ClusterFile().Encode()
	must(t, err)
	file, err := directory.ParseClusterFile(encoded)
	must(t, err)
	cfg := earlier.Config{Dir: t.TempDir(), Cluster: file, Label: "laptop", Dial: w.Dialer("laptop")}
	linked := make(chan error, 1)
	laptop, err := earlier.Join(t.Context(), cfg, earlier.JoinOptions{OnInvite: func(text string, _ ident.DeviceID) {
		go func() {
			_, err := phone.LinkDevice(t.Context(), text)
			linked <- err
		}()
	}})
	must(t, err)
	must(t, <-linked)
	return laptop, cfg
}

// wantMail checks that a stranger's message reaches the laptop, and its answer the stranger and the phone.
func wantMail(t *testing.T, w *swarmtest.World, phone *client.Client, laptop *earlier.Client) {
	ctx := t.Context()
	bob, _, err := client.Create(ctx, client.Config{Dir: t.TempDir(), Cluster: w.ClusterFile(), Dial: w.Dialer("bob")}, "Bob")
	must(t, err)
	run(t, bob)
	_, err = bob.Send(ctx, phone.Account().ID, client.Outgoing{Text: "question"})
	must(t, err)
	time.Sleep(time.Minute)
	_, err = laptop.Send(ctx, ident.AccountID(bob.Account().ID), earlier.Outgoing{Text: "answer"})
	must(t, err)
	time.Sleep(time.Minute)

	got, err := laptop.Messages(ctx, earlier.Filter{})
	must(t, err)
	if !slices.ContainsFunc(got, func(m earlier.Message) bool { return m.Text == "question" }) {
		t.Errorf("the laptop has %v, want the question", got)
	}
	for _, c := range []*client.Client{bob, phone} {
		got, err := c.Messages(ctx, client.Filter{})
		must(t, err)
		if !slices.ContainsFunc(got, func(m client.Message) bool { return m.Text == "answer" }) {
			t.Errorf("%s has %v, want the answer", c.Account().Name, got)
		}
	}
}
