package node_test

import (
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestChosenKeepDaysStayUntilTheyAreRaised(t *testing.T) {
	testenv.Slow(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1, KeepDays: 14}, func(t *testing.T, w *swarmtest.World) {
		for _, step := range []struct {
			name              string
			value, keep, file uint64
		}{{"stamp-bits", 9, 14, 30}, {"keep-days", 90, 90, 90}} {
			if err := w.SetLimit(t.Context(), step.name, step.value); err != nil {
				t.Fatal(err)
			}
			time.Sleep(5 * time.Second)
			s, err := w.Embedded.Status(t.Context(), 0)
			if err != nil || s.Limits["keep-days"] != step.keep || s.Limits["file-days"] != step.file {
				t.Errorf("after %s=%d: got %v, %v, want %d and %d days", step.name, step.value, s.Limits, err, step.keep, step.file)
			}
		}
	})
}
