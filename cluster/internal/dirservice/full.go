package dirservice

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/dirview"
	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

// fullFor is how long a node is passed over after a replica did not fit on its disk, unless it restarts. Only another copy
// can show whether one fits now.
const fullFor = 24 * time.Hour

// fullNodes remembers the nodes that had no room for a joining replica. Each speaks only for itself, and gains no more by a
// lie than by silence.
type fullNodes map[ident.NodeID]refusal

type refusal struct {
	swarm    ident.SwarmID
	at       time.Time
	instance uint64 // see wire.NodeStatus
}

// update applies the answers to a probe, and returns the nodes that count as full.
func (f *fullNodes) update(d *directory.Directory, answers map[ident.NodeID]*wire.NodeStatus, now time.Time) (full []ident.NodeID) {
	next := make(fullNodes)
	for _, id := range dirview.ActiveNodes(d) {
		r, a := (*f)[id], answers[id]
		for _, w := range d.Swarms {
			if g, _ := peers.GroupIn(a, w.ID); w.Joining == id && g.Full {
				r = refusal{swarm: w.ID, at: now, instance: a.Instance}
			}
		}
		w, listed := d.Swarm(r.swarm)
		switch {
		case !listed, now.Sub(r.at) > fullFor:
		case a != nil && a.Instance != r.instance: // it may have a new disk
		case slices.Contains(w.Replicas, id): // the copy has fitted after all
		default:
			next[id] = r
			full = append(full, id)
		}
	}
	*f = next
	return full
}
