package circuit

import (
	"cmp"
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// maxRecent limits a guard penalty inherited from an earlier run. A short-lived program must not retry the
// guard that its predecessor found dead, but a past outage should be forgotten soon.
const maxRecent = time.Minute

// savedPenalty is the stored form of a guardPenalty.
type savedPenalty struct {
	Node     ident.NodeID `json:"node"`
	Until    unixms.Time  `json:"until"` // by this machine's clock
	Failures int          `json:"failures"`
}

// loadPenalties restores the guard penalties that remain from an earlier run.
func loadPenalties(kept []savedPenalty, now time.Time) map[ident.NodeID]guardPenalty {
	out := map[ident.NodeID]guardPenalty{}
	for _, k := range kept {
		// A penalty beyond the maximum was written with a different clock setting.
		left := k.Until.Time().Sub(now)
		if left > 0 && left <= guardRetryMax {
			out[k.Node] = guardPenalty{until: time.Now().Add(min(left, maxRecent)),
				failures: max(k.Failures, 0)}
		}
	}
	return out
}

// savePenalties stores the guard penalties. A failure only costs the next run an extra attempt.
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
