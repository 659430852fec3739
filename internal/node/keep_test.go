package node_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestStatusSuggestsMoreKeepDaysUntilTheyAreRaised(t *testing.T) {
	testenv.Slow(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1, KeepDays: 14}, func(t *testing.T, w *swarmtest.World) {
		status := func() node.Status {
			s, err := w.Embedded.Status(t.Context(), 0)
			if err != nil {
				t.Fatal(err)
			}
			s.Suggestions = slices.DeleteFunc(s.Suggestions, func(p node.StatusProblem) bool {
				return strings.Contains(p.Try, "admin add")
			})
			return s
		}
		s := status()
		s.Whole("swarmd", "--config swarmd.yaml")
		if len(s.Suggestions) != 1 || !strings.Contains(s.Suggestions[0].What, "of disk") ||
			s.Suggestions[0].Try != "swarmd limit set keep-days=90 --config swarmd.yaml" {
			t.Fatalf("with 14 days: got %q, want one suggestion with the disk and the command", s.Suggestions)
		}
		if err := w.SetLimit(t.Context(), "keep-days", 90); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		if s = status(); len(s.Suggestions) != 0 || s.Limits["file-days"] != 90 {
			t.Errorf("with 90 days: got %q and file-days %d, want no suggestion and 90", s.Suggestions, s.Limits["file-days"])
		}
	})
}
