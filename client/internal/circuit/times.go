package circuit

import (
	"context"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/onionrouter/onion"
	"github.com/starling-swarm/starling/onionrouter/paths"
)

// clockSampleLife is how long a node's reported time remains usable.
const clockSampleLife = time.Hour

// clockSample is a reading of a node's clock.
type clockSample struct {
	time time.Time
	at   time.Time // when it was taken, with a monotonic reading
}

// now extrapolates the sample to the present.
func (h clockSample) now() time.Time { return h.time.Add(time.Since(h.at)) }

// recordClocks stores the authenticated times from the hops of a new circuit.
func (n *Network) recordClocks(p paths.Path, answers []onion.Answer) {
	now := time.Now()
	n.mu.Lock()
	defer n.mu.Unlock()
	for i, id := range p.Hops() {
		if i < len(answers) && answers[i].TimeMS > 0 && answers[i].TimeMS < 1<<52 {
			n.clockSamples[id] = clockSample{time: answers[i].TimeMS.Time(), at: now}
		}
	}
	for id, h := range n.clockSamples {
		if now.Sub(h.at) > clockSampleLife {
			delete(n.clockSamples, id)
		}
	}
}

// Times returns the nodes' current times, extrapolated from authenticated samples of the last hour. It builds
// circuits until it has count nodes that are not in besides. If the cluster has too few of those, it returns
// fresh samples of the others as well.
func (n *Network) Times(ctx context.Context, count int,
	besides map[ident.NodeID]time.Time) (map[ident.NodeID]time.Time, error) {
	n.recoverFromJump()
	var since time.Time // earlier samples are ignored; zero: any valid sample counts
	if len(besides) > 0 {
		since = time.Now()
	}
	for try := range 4 {
		if others := n.times(since, besides); len(others) >= count {
			return others, nil
		}
		// Use a new purpose for each attempt, to force a new circuit.
		if err := n.ask(ctx, key{purpose: fmt.Sprint("clock-", try), mailbox: n.cfg.Mailbox}); err != nil {
			return nil, err
		}
	}
	if others := n.times(since, besides); len(others) >= count {
		return others, nil
	}
	return n.times(since, nil), nil
}

// ask builds a new circuit, which samples its hops' clocks, and retires it.
func (n *Network) ask(ctx context.Context, k key) error {
	c, err := n.circuit(ctx, k)
	if err == nil {
		c.retire()
	}
	return err
}

func (n *Network) times(since time.Time, besides map[ident.NodeID]time.Time) map[ident.NodeID]time.Time {
	out := map[ident.NodeID]time.Time{}
	n.mu.Lock()
	defer n.mu.Unlock()
	for id, h := range n.clockSamples {
		if _, known := besides[id]; !known && time.Since(h.at) <= clockSampleLife && !h.at.Before(since) {
			out[id] = h.now()
		}
	}
	return out
}
