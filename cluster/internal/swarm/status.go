package swarm

import (
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/clock"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/transport/wire"
	"github.com/starling-swarm/starling/internal/unixms"
)

// StalledAfter is how long a slot move may make no progress before status reports it.
const StalledAfter = 10 * time.Second

// AddStatus adds the node's swarm replicas and their problems to s.
func (svc *Service) AddStatus(s *wire.NodeStatus) {
	var led []*Replica
	for _, r := range svc.Replicas() {
		g, problems := svc.sup.GroupStatus(r.id, r.group, r.fsm)
		leadership, leader, known, _ := r.Role()
		g.Leads, g.Leader, g.Full, g.Tight = leadership != nil, ident.NodeID{}, r.full(),
			svc.disk.Room().Tight
		if known {
			g.Leader = leader
		} else if slices.Equal(supervisor.Voters(r.group), []ident.NodeID{svc.id}) {
			g.Leader = svc.id // it is about to be, so no other replica may restart the swarm
		}
		if g.Leads {
			led = append(led, r)
		}
		g.Fetch = r.fetches.progress.status()
		if r.fetches.noRoom.Load() && g.Fetch.Total == 0 && !r.CaughtUp() {
			g.Full = true
		}
		g.Incomplete = r.store.Healing() != ""
		g.MissingBytes = r.store.Missing()
		s.Groups = append(s.Groups, g)
		if files := r.store.Healing(); files != "" {
			s.Problems = append(s.Problems, fmt.Sprintf("swarm %s: damaged or missing segments are being repaired; keep "+
				"the other replicas running, and check the disk: %s", r.id, files))
		}
		if t := r.stalled.Load(); g.Leads && t != nil && time.Since(t.since) > StalledAfter {
			s.Problems = append(s.Problems, fmt.Sprintf("swarm %s: incoming slots have been stalled for "+
				"%s: %s; the move is retried until you cancel it with swarmd swarm halt", r.id,
				time.Since(t.since).Round(time.Second), t.what))
		}
		if g.Leads && r.overLimit.Load() {
			s.Problems = append(s.Problems, fmt.Sprintf("swarm %s rejects files until some expire, because it has "+
				"used its share of the limit file-space-bytes: raise it, or see swarmd files expire --help", r.id))
		}
		s.Problems = append(s.Problems, problems...)
	}
	s.Groups = append(s.Groups, svc.sup.StoppedSwarms()...)
	s.Problems = append(s.Problems, svc.clockProblems(led)...)
}

// clockProblems reports problems with this node's clock and with those of the swarms that it leads.
func (svc *Service) clockProblems(led []*Replica) (out []string) {
	say := func(format string, args ...any) { out = append(out, fmt.Sprintf(format, args...)) }
	out = svc.clock.Problems()
	now := unixms.Of(svc.now())
	for _, r := range led {
		if ahead := r.store.Clock().Sub(now); ahead > clock.Tolerance {
			say("the clock of swarm %s is %s the nodes', because theirs were wrong: it is paused until "+
				"they catch up; mail is kept longer, and no action is needed", r.id,
				clock.FormatOffset(ahead))
		}
		if leap := r.fsm.pace.Leap(now); leap > clock.Tolerance {
			say("the nodes' clocks are %s that of swarm %s, though no such time has passed: if they are "+
				"wrong, set them within a day, or mail will expire by them", clock.FormatOffset(leap), r.id)
		}
	}
	return out
}
