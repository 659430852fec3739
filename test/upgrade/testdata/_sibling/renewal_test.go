package story

import (
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	earlier "github.com/starling-swarm/starling/earlier/client"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

// The earlier release joins an account that has renewed its data key, and later recovers it.
func TestEarlierReleaseAfterRenewals(t *testing.T) {
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1, KeepDays: 90}, func(t *testing.T, w *swarmtest.World) {
		ctx := t.Context()
		cfg := client.Config{Dir: t.TempDir(), Cluster: w.ClusterFile(), Label: "phone", Dial: w.Dialer("phone")}
		phone, words, err := client.Create(ctx, cfg, "Alice")
		must(t, err)
		stopPhone := run(t, phone)
		_, err = phone.Send(ctx, phone.Account().ID, client.Outgoing{Text: "note"})
		must(t, err)
		must(t, phone.Backup().TurnOn(ctx))
		weeksAs := func(name string) {
			must(t, phone.Rename(ctx, name))
			for range 5 {
				stopPhone()
				w.Off(t, 7*24*time.Hour)
				phone, err = client.Open(cfg)
				must(t, err)
				stopPhone = run(t, phone)
			}
		}
		want := func(c *earlier.Client, name string) {
			t.Helper()
			defer run(t, c)()
			must(t, c.Backup().Now(ctx))
			got, err := c.Messages(ctx, earlier.Filter{})
			must(t, err)
			if c.Account().Name != name || !slices.ContainsFunc(got, func(m earlier.Message) bool { return m.Text == "note" }) {
				t.Errorf("got the name %q and %v, want %q and the note", c.Account().Name, got, name)
			}
		}

		weeksAs("Linked")
		laptop, laptopCfg := link(t, w, phone)
		id := client.DeviceID(laptop.Account().Device)
		want(laptop, "Linked")

		weeksAs("Returned")
		laptop, err = earlier.Open(laptopCfg)
		must(t, err)
		want(laptop, "Returned")

		must(t, phone.Device(id).Revoke(ctx))
		weeksAs("Recovered")
		laptopCfg.Dir = t.TempDir()
		laptop, _, err = earlier.Restore(ctx, laptopCfg, words, earlier.RestoreOptions{NoWait: true})
		must(t, err)
		want(laptop, "Recovered")
	})
}
