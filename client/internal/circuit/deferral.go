package circuit

import (
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/onionrouter/paths"
)

// A guard defers a circuit if its line is full, or the client has reached a limit. Nobody is blamed, and the next attempt
// takes the same path: a guard could otherwise refuse until it likes the middle, and load could move clients off their guards.

// A deferral is the path that a guard has deferred.
type deferral struct {
	path   paths.Path
	last   time.Time     // of the newest refusal
	lasted time.Duration // without the time in which nobody tried
}

// deferred handles the error of a create packet. It returns the error for the caller if the guard has deferred the circuit,
// and nil for any other failure, or if the guard has done so for maxExcused.
func (n *Network) deferred(k key, p *plan, err error) error {
	refusal, ok := errors.AsType[*fault.Error](err)
	if !ok || refusal.Kind != fault.Limited {
		return nil
	}
	believed := n.noteBusy(p.guard.id)
	n.mu.Lock()
	s := n.slotLocked(k)
	s.deferral = s.deferral.add(p.path)
	believed = believed && s.deferral.lasted < maxExcused
	var idle []*openCircuit
	if refusal.RetryAfter == 0 { // waiting alone frees no circuit
		n.limited = time.Now()
		idle = n.surplus()
	}
	n.mu.Unlock()
	for _, c := range idle {
		c.retire()
	}
	if !believed {
		return nil
	}
	return fault.ErrBusy
}

// add returns the deferral after another refusal.
func (d deferral) add(path paths.Path) deferral {
	next := deferral{path: path, last: time.Now()}
	if path.Guard == d.path.Guard {
		next.lasted = d.lasted + min(time.Since(d.last), busyDelay)
	}
	return next
}

// resume returns the deferred path, and whether it still fits a query.
func (d deferral) resume(q paths.Query) (paths.Path, bool) {
	return d.path, d.lasted < maxExcused && d.path.Guard == q.Guard && slices.Contains(q.Swarm, d.path.Storage)
}
