package cluster

import (
	"time"

	"github.com/starling-swarm/starling/cluster/internal/clock"
	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// maxSkew is how far a command of the directory's leader may be dated from a member's clock.
const maxSkew = statemachine.MaxSkew * time.Millisecond

// Commands implements consensus.Judge for the directory's group. Nodes and signers sign their commands; what
// the leader says by itself is the date, and how the cluster is founded.
func (g *dirGroup) Commands(o consensus.Offer, commands [][]byte) error {
	for _, p := range commands {
		c, err := dirstate.Decode(p)
		if err != nil {
			return err
		}
		if _, err := g.n.sup.ValidateTime(ident.DirectoryGroup, g.n.view.SignerNodes(), o, func(now unixms.Time) error {
			at := dirstate.MadeAt(c)
			if ahead := at.Sub(now); at != 0 && (ahead > maxSkew || o.Recent && ahead < -maxSkew) {
				return fault.New(fault.Denied, "check directory command", "is %s this node's clock, want at most %d",
					clock.FormatOffset(ahead), int64(maxSkew/time.Second))
			}
			return nil
		}); err != nil {
			return err
		}
		// An upgraded cluster has swarms already, which a leader that lost its directory would lay out anew.
		_, signed := g.n.view.Current()
		if f, ok := c.(*dirstate.Found); ok && signed.Legacy() {
			return fault.New(fault.Denied, "found cluster", "it exists already")
		} else if ok && *f != *g.bootstrapCommand(f.Now) {
			if err := g.n.sup.CommittedElsewhere(ident.DirectoryGroup, g.n.view.SignerNodes(), o); err != nil {
				return fault.New(fault.Unavailable, "found cluster",
					"the leader's configuration is not this node's: %v", err)
			}
		}
	}
	return nil
}

// Snapshot implements consensus.Judge.
func (g *dirGroup) Snapshot(leader ident.NodeID, index, term uint64) (*consensus.Sum, error) {
	if g.n.dirGroup.Load() != g {
		return nil, fault.New(fault.Unavailable, "check snapshot", "the replica is not open yet")
	}
	return g.n.sup.ConfirmSnapshot(ident.DirectoryGroup, g.group, g.n.view.SignerNodes(), leader, index, term)
}
