package client_test

import (
	"flag"
	"testing"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

var large = flag.String("large-profile", "",
	"write a profile with 500 conversations and 100,000 messages to `DIR`")

// TestLargeProfile makes a profile that programs can be measured with: see docs/reference/benchmarks.md.
func TestLargeProfile(t *testing.T) {
	if *large == "" {
		t.Skip("-large-profile says where to")
	}
	cluster := swarmtest.Start(t, node.EmbeddedConfig{NoOps: true})
	cfg := config(t, cluster, "large")
	cfg.Dir = *large
	c, _, err := client.Create(t.Context(), cfg, "Alice")
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Seed(500, 500, 100_000); err != nil {
		t.Fatal(err)
	}
	all, err := c.Conversations(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range all[10:] { // the rest is unread
		peer, err := client.ParsePeer(v.ID)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.Conversation(peer).MarkRead(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
}
