package dirservice

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/clock"
	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Members implements consensus.Validator.
func (g *Replica) Members(o consensus.Offer, had, want []consensus.Server) error {
	applied, _ := g.fsm.Applied() // read first, so that listed is at least as new
	var listed []consensus.ServerID
	g.fsm.with(func(s *dirstate.State) { listed = g.members(s) })
	unknown, err := supervisor.CheckMembers(listed, had, want)
	if err == nil && !unknown {
		return nil
	}
	// The entry may date from an earlier signer set.
	doubt := g.confirmEntry(o)
	if doubt != nil && err != nil && applied+1 >= o.Index {
		return err // no earlier entry exists to validate it against
	}
	return doubt
}

// confirmEntry requires a majority of the current or the previous signers to have an entry that this replica
// cannot validate itself. Errors: Unavailable.
func (g *Replica) confirmEntry(o consensus.Offer) (err error) {
	for _, signers := range [][]ident.NodeID{g.svc.view.SignerNodes(), g.svc.view.SignedBy()} {
		if slices.Contains(signers, o.Leader) {
			if err = g.svc.sup.AcceptedElsewhere(ident.DirectoryGroup, signers, o); err == nil {
				return nil
			}
		}
	}
	if err == nil {
		err = fault.New(fault.Unavailable, "check members", "the leader %s is not a signer", o.Leader.Short())
	}
	return err
}

// maxSkew is how far the leader's timestamps may differ from a member's clock.
const maxSkew = statemachine.MaxSkew * time.Millisecond

// Commands implements consensus.Validator. Nodes and signers sign their own commands, so only the timestamps
// and the bootstrap command come from the leader.
func (g *Replica) Commands(o consensus.Offer, commands [][]byte) error {
	for _, p := range commands {
		c, err := dirstate.Decode(p)
		if err != nil {
			return err
		}
		if _, err := g.svc.sup.ValidateTime(ident.DirectoryGroup, g.svc.view.SignerNodes(), o,
			func(now unixms.Time) error {
				at := dirstate.MadeAt(c)
				if ahead := at.Sub(now); at != 0 && (ahead > maxSkew || o.Recent && ahead < -maxSkew) {
					return fault.New(fault.Denied, "check directory command",
						"is %s this node's clock, want at most %d",
						clock.FormatOffset(ahead), int64(maxSkew/time.Second))
				}
				return nil
			}); err != nil {
			return err
		}
		// An upgraded cluster already has swarms. A leader that lost its directory would assign them
		// differently.
		_, signed := g.svc.view.Current()
		if f, ok := c.(*dirstate.Found); ok && signed.IsFormat1() {
			return fault.New(fault.Denied, "found cluster", "it exists already")
		} else if ok && *f != *g.BootstrapCommand(f.Now) {
			if err := g.confirmEntry(o); err != nil {
				return fault.New(fault.Unavailable, "found cluster",
					"the leader's configuration differs from this node's: %v", err)
			}
		}
	}
	return nil
}

// Snapshot implements consensus.Validator.
func (g *Replica) Snapshot(leader ident.NodeID, index, term uint64) (*consensus.Sum, error) {
	if g.svc.replica.Load() != g {
		return nil, fault.New(fault.Unavailable, "check snapshot", "the replica is not open yet")
	}
	return g.svc.sup.ConfirmSnapshot(ident.DirectoryGroup, g.group, g.svc.view.SignerNodes(), leader, index,
		term)
}
