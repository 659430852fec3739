package circuit

import (
	"cmp"
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// maxRecent bounds how long a guard is passed over for what another run of the profile met: a program
// that runs for a second must not try the guard that the one before it found dead, but an outage that is over
// is forgotten soon.
const maxRecent = time.Minute

// savedPenalty is passed on disk.
type savedPenalty struct {
	Node     ident.NodeID `json:"node"`
	Until    unixms.Time  `json:"until"` // by this machine's clock
	Failures int          `json:"failures"`
}

// loadPenalties takes over what is left of the time for which an earlier run passed guards over.
func loadPenalties(kept []savedPenalty, now time.Time) map[ident.NodeID]guardPenalty {
	out := map[ident.NodeID]guardPenalty{}
	for _, k := range kept {
		// What claims to last longer than a guard is ever passed over was written by another clock.
		left := k.Until.Time().Sub(now)
		if left > 0 && left <= guardRetryMax {
			out[k.Node] = guardPenalty{until: time.Now().Add(min(left, maxRecent)),
				failures: max(k.Failures, 0)}
		}
	}
	return out
}

// savePenalties writes which guards are passed over. That it fails costs the next run a try.
func (n *Network) savePenalties() {
	err := n.state.update(func(k *savedState) bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		k.Passed = nil
		for id, p := range n.penalties {
			if left := time.Until(p.until); left > 0 {
				k.Passed = append(k.Passed, savedPenalty{id, unixms.Of(n.clock.local().Add(left)),
					p.failures})
			}
		}
		slices.SortFunc(k.Passed, func(a, b savedPenalty) int {
			return cmp.Compare(a.Node.String(),
				b.Node.String())
		})
		return true
	})
	if err != nil {
		n.log.Debug("guard penalties not saved", "error", err)
	}
}
