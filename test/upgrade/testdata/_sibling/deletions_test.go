package story

import (
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	earlier "github.com/starling-swarm/starling/earlier/client"
	"github.com/starling-swarm/starling/earlier/internal/directory"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

// The earlier release recovers the account in between, and so rewrites a document that it does not know.
func TestEarlierReleaseKeepsTheSharedDeletions(t *testing.T) {
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1}, func(t *testing.T, w *swarmtest.World) {
		ctx := t.Context()
		config := func(host string) client.Config {
			return client.Config{Dir: t.TempDir(), Cluster: w.ClusterFile(), Dial: w.Dialer(host)}
		}
		alice, words, err := client.Create(ctx, config("lost"), "Alice")
		must(t, err)
		lose := run(t, alice)
		me := alice.Account().ID
		sent, err := alice.Send(ctx, me, client.Outgoing{Text: "regret"})
		must(t, err)
		time.Sleep(time.Minute)
		must(t, alice.Backup().TurnOn(ctx))
		must(t, alice.Backup().Now(ctx))
		_, err = alice.Message(client.Ref{Author: me, ID: sent.ID}).DeleteForEveryone(ctx)
		must(t, err)
		time.Sleep(5 * time.Second)
		lose()

		encoded, err := w.ClusterFile().Encode()
		must(t, err)
		file, err := directory.ParseClusterFile(encoded)
		must(t, err)
		old, _, err := earlier.Restore(ctx, earlier.Config{Dir: t.TempDir(), Cluster: file, Dial: w.Dialer("old")}, words,
			earlier.RestoreOptions{NoWait: true})
		must(t, err)
		lose = run(t, old)
		time.Sleep(5 * time.Minute)
		lose()

		phone, _, err := client.Restore(ctx, config("new"), words, client.RestoreOptions{NoWait: true})
		must(t, err)
		run(t, phone)
		time.Sleep(time.Minute)
		all, err := phone.Messages(ctx, client.Filter{})
		must(t, err)
		if !slices.ContainsFunc(all, func(m client.Message) bool { return m.ID == sent.ID && m.Deleted }) {
			t.Errorf("got %+v, want the message marked as deleted", all)
		}
	})
}
