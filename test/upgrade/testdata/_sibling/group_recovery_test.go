package story

import (
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	earlier "github.com/starling-swarm/starling/earlier/client"
	"github.com/starling-swarm/starling/earlier/internal/directory"
	earlierident "github.com/starling-swarm/starling/earlier/internal/ident"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

// Bob has the earlier release, which is closed before it asks to rejoin. Alice, the admin, has a device of each release.
func TestRecoveryOfAnEarlierGroupMember(t *testing.T) {
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1}, func(t *testing.T, w *swarmtest.World) {
		ctx := t.Context()
		encoded, err := w.ClusterFile().Encode()
		must(t, err)
		file, err := directory.ParseClusterFile(encoded)
		must(t, err)
		alice, _, err := client.Create(ctx, client.Config{Dir: t.TempDir(), Cluster: w.ClusterFile(), Dial: w.Dialer("a")}, "Alice")
		must(t, err)
		run(t, alice)
		laptop, _ := link(t, w, alice)
		run(t, laptop)
		lost, words, err := earlier.Create(ctx, earlier.Config{Dir: t.TempDir(), Cluster: file, Dial: w.Dialer("lost")}, "Bob")
		must(t, err)
		run(t, lost)
		bob := ident.AccountID(lost.Account().ID)
		_, err = lost.AddContact(ctx, earlierident.AccountID(alice.Account().ID), "")
		must(t, err)
		g, err := alice.CreateGroup(ctx, client.GroupInfo{Name: new("club")}, client.GroupShared)
		must(t, err)
		must(t, alice.Group(g.ID).Add(ctx, 0, bob))
		say := func(text string, readers map[*earlier.Client]bool) {
			t.Helper()
			time.Sleep(time.Minute)
			_, err := alice.Send(ctx, g.ID, client.Outgoing{Text: text})
			must(t, err)
			time.Sleep(time.Minute)
			for c, want := range readers {
				all, err := c.Messages(ctx, earlier.Filter{})
				must(t, err)
				if got := slices.ContainsFunc(all, func(m earlier.Message) bool { return m.Text == text }); got != want {
					t.Errorf("%s shows %q: got %v, want %v", c.Account().Name, text, got, want)
				}
			}
		}
		say("before", map[*earlier.Client]bool{lost: true, laptop: true})

		cfg := earlier.Config{Dir: t.TempDir(), Cluster: file, Dial: w.Dialer("new")}
		phone, _, err := earlier.Restore(ctx, cfg, words, earlier.RestoreOptions{NoWait: true})
		must(t, err)
		run(t, phone)()
		say("secret", map[*earlier.Client]bool{lost: false, laptop: true})

		phone, err = earlier.Open(cfg)
		must(t, err)
		run(t, phone)
		must(t, laptop.Group(earlierident.GroupID(g.ID)).Approve(ctx, earlierident.AccountID(bob)))
		say("back", map[*earlier.Client]bool{lost: false, laptop: true, phone: true})
	})
}
