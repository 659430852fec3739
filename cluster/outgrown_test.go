package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/testenv"
)

func TestFounderOlderThanTheClustersGrowthStops(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, nodesInImage := range map[string]int{"knows no other node": 1, "knows another node": 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testenv.Bubble(t, func(t *testing.T) {
				c := prepareCluster(t, 1, 1, func(_ int, cfg *Config) {
					cfg.Swarms, cfg.Params.Options = 1, directory.GrowingOptions(false)
				})
				founder, m := c.nodes[0], newMailbox("alice")
				founder.start()
				c.waitReady()
				m.genesis(t, founder.node)
				grow := func(nodes int) {
					time.Sleep(10 * time.Second) // the directory elects its leader
					for len(c.nodes) < nodes {
						c.joins()
					}
					time.Sleep(3 * time.Minute)
				}
				grow(nodesInImage)
				founder.crash()
				image := filepath.Join(t.TempDir(), "image")
				copyDir(t, image, founder.cfg.Dir)
				founder.start()
				c.waitReady()
				grow(3)
				last := m.sendUntilDone(t, founder.node, 0)
				time.Sleep(time.Second) // all replicas have the message

				// A founder that hears from the others before it has elected itself simply catches up.
				for _, n := range c.nodes {
					n.crash()
				}
				copyDir(t, founder.cfg.Dir, image)
				founder.start()
				time.Sleep(10 * time.Second)
				c.nodes[1].start()
				c.nodes[2].start()
				select {
				case err := <-founder.done:
					if !errors.Is(err, ErrOutgrown) {
						t.Fatalf("got %v, want %v", err, ErrOutgrown)
					}
				case <-time.After(15 * time.Second):
					t.Fatal("the founder goes on as a second cluster")
				}

				// The operator follows the error's advice.
				founder.crash()
				dir := founder.cfg.Dir
				if err := errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700), Claim(dir, true)); err != nil {
					t.Fatal(err)
				}
				founder.start()
				c.waitReady()
				time.Sleep(time.Minute)
				c.nodes[1].crash() // so that the founder's new replica has to vote
				last = max(last, m.sendUntilDone(t, founder.node, 1))
				if got := m.fetch(t, founder.node, last); len(got) != 2 {
					t.Errorf("got %d messages, want both", len(got))
				}
			})
		})
	}
}
