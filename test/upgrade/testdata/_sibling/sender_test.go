package story

import (
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	earlier "github.com/starling-swarm/starling/earlier/client"
	"github.com/starling-swarm/starling/earlier/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/hostile"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

// A person is an account's first device, which has the current release.
type person struct {
	*client.Client
	cfg    client.Config
	phrase string
	stop   func()
}

func newContacts(t *testing.T, w *swarmtest.World) (alice, bob *person) {
	create := func(name string) *person {
		p := &person{cfg: client.Config{Dir: t.TempDir(), Cluster: w.ClusterFile(), Label: name, Dial: w.Dialer(name)}}
		var err error
		p.Client, p.phrase, err = client.Create(t.Context(), p.cfg, name)
		must(t, err)
		p.stop = run(t, p.Client)
		return p
	}
	alice, bob = create("alice"), create("bob")
	alice.tell(t, bob, "hello")
	bob.tell(t, alice, "hi")
	return alice, bob
}

func (p *person) open(t *testing.T) {
	var err error
	p.Client, err = client.Open(p.cfg)
	must(t, err)
	p.stop = run(t, p.Client)
}

func (p *person) tell(t *testing.T, to *person, text string) {
	_, err := p.Send(t.Context(), to.Account().ID, client.Outgoing{Text: text})
	must(t, err)
	time.Sleep(time.Minute)
}

func (p *person) wantVerified(t *testing.T, text string, want bool) {
	t.Helper()
	all, err := p.Messages(t.Context(), client.Filter{})
	must(t, err)
	if got := slices.ContainsFunc(all, func(m client.Message) bool { return m.Text == text && !m.Unverified }); got != want {
		t.Errorf("%s shows %q as verified: got %t, want %t", p.cfg.Label, text, got, want)
	}
}

// The laptop seals a message, and stores it after the phone has started another generation.
func TestQueuedMailOfAnEarlierSiblingIsVerified(t *testing.T) {
	for _, away := range []time.Duration{23 * time.Hour, 40 * 24 * time.Hour} {
		t.Run(away.String(), func(t *testing.T) {
			swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1, KeepDays: 90}, func(t *testing.T, w *swarmtest.World) {
				alice, bob := newContacts(t, w)
				laptop, cfg := link(t, w, alice.Client)
				stop := run(t, laptop)
				to := ident.AccountID(bob.Account().ID)
				_, err := laptop.Send(t.Context(), to, earlier.Outgoing{Text: "first"})
				must(t, err)
				time.Sleep(time.Minute)
				stop()
				laptop, err = earlier.Open(cfg)
				must(t, err)
				_, err = laptop.Send(t.Context(), to, earlier.Outgoing{Text: "queued"})
				must(t, err)
				_, err = alice.Device(alice.Account().Device).Rename(t.Context(), "renamed")
				must(t, err)
				alice.tell(t, bob, "rotated")
				alice.stop()
				bob.stop()
				w.Off(t, away)
				bob.open(t)
				run(t, laptop)
				bob.wantVerified(t, "queued", true)
			})
		})
	}
}

// Bob's laptop has the earlier release when it pins a thief's generations and then refuses Alice's recovery.
func TestProfileWithAThiefsChainHeals(t *testing.T) {
	for _, first := range []string{"thief", "alice", "bob"} {
		t.Run(first+" writes first", func(t *testing.T) {
			ends := new(hostile.Ends)
			swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1, Storage: ends.Storage}, func(t *testing.T, w *swarmtest.World) {
				alice, bob := newContacts(t, w)
				laptop, cfg := link(t, w, bob.Client)
				stop := run(t, laptop)
				bob.stop()
				stolen, stolenCfg := link(t, w, alice.Client)
				must(t, stolen.Close())
				keys, err := hostile.StealKeys(stolenCfg.Dir)
				must(t, err)
				thief := &hostile.Thief{Keys: keys, Do: ends.Do}
				forge := func(text string) {
					must(t, thief.Rotate())
					must(t, thief.Send(t.Context(), bob.Account().ID, hostile.Text(text)))
					time.Sleep(time.Minute)
				}
				forge("before")
				must(t, alice.Device(keys.Device()).Expel(t.Context(), alice.phrase))
				time.Sleep(time.Minute)
				forge("poisoned")
				stop()

				bob.cfg.Dir = cfg.Dir
				bob.open(t)
				bob.wantVerified(t, "poisoned", true)
				steps := map[string]func(){
					"thief": func() { forge("after") },
					"alice": func() { alice.tell(t, bob, "it is me") },
					"bob":   func() { bob.tell(t, alice, "are you there?") },
				}
				steps[first]()
				for _, who := range []string{"thief", "alice", "bob"} {
					if who != first {
						steps[who]()
					}
				}
				bob.wantVerified(t, "after", false)
				bob.wantVerified(t, "it is me", true)
				alice.wantVerified(t, "are you there?", true)
			})
		})
	}
}
