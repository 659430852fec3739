package consensus

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/go-metrics"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// slowDispatch delays Raft's main loop right after it has passed an entry to the followers.
type slowDispatch struct{ metrics.BlackholeSink }

func (*slowDispatch) AddSampleWithLabels(key []string, _ float32, _ []metrics.Label) {
	if slices.Contains(key, "dispatchLog") {
		time.Sleep(10 * time.Millisecond)
	}
}

func setMetricsSink(t *testing.T, sink metrics.MetricSink) {
	cfg := &metrics.Config{FilterDefault: true, TimerGranularity: time.Millisecond}
	if _, err := metrics.NewGlobal(cfg, sink); err != nil {
		t.Fatal(err)
	}
}

// One voter is down, so the promotion needs the new voter. The sink is global, so this test is not parallel.
func TestPromotionCommitsIfTheNewVoterAnswersFirst(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 4, never)
		for _, m := range c.members {
			m.start()
		}
		founders, joiner := c.members[:3], c.members[3]
		for _, m := range founders {
			if err := m.group.Bootstrap(c.servers()[:3]); err != nil {
				t.Fatal(err)
			}
		}
		lead := c.leader(founders...)
		c.propose("before", founders...)
		if err := lead.group.AddServer(t.Context(), Server{ID: joiner.id, NonVoter: true}, 0); err != nil {
			t.Fatal(err)
		}
		joiner.fsm.waitFor(t, "before")
		down, late := others(c, lead)[0], others(c, lead)[1]
		down.crash()
		late.crash()

		setMetricsSink(t, new(slowDispatch))
		defer setMetricsSink(t, new(metrics.BlackholeSink))
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		promoted := make(chan error, 1)
		go func() { promoted <- lead.group.AddServer(ctx, Server{ID: joiner.id}, 0) }()
		time.Sleep(50 * time.Millisecond)
		late.start()
		if err := <-promoted; err != nil {
			t.Errorf("got %v, want the promotion to be committed", err)
		}
	})
}
