package cluster

import (
	"fmt"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/clock"
	"github.com/starling-swarm/starling/internal/unixms"
)

// now is the time, as far as this node knows.
func (n *Node) now() time.Time { return n.clock.Now() }

// Now returns the time as a majority of the nodes has it, or as this machine does as long as none has agreed.
func (n *Node) Now() time.Time { return n.now() }

// clockProblems says what is wrong with this node's clock, and with those of the swarms that it leads.
func (n *Node) clockProblems(led []*replica) (out []string) {
	say := func(format string, args ...any) { out = append(out, fmt.Sprintf(format, args...)) }
	out = n.clock.Problems()
	now := unixms.Of(n.now())
	for _, r := range led {
		if ahead := r.store.Clock().Sub(now); ahead > clock.Tolerance {
			say("the clock of swarm %s is %s the nodes', since theirs were wrong: it stands still until they "+
				"have caught up; mail is kept for longer, and nothing needs to be done", r.id, clock.FormatOffset(ahead))
		}
		if leap := r.fsm.pace.Leap(now); leap > clock.Tolerance {
			say("the nodes' clocks are %s that of swarm %s, though no such time has passed: if they are wrong, "+
				"set them within a day; then mail ends by them", clock.FormatOffset(leap), r.id)
		}
	}
	return out
}
