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
	path  paths.Path
	since time.Time // zero: there is none
}

// deferred handles the error of a create packet. It returns the error for the caller if the guard has deferred the circuit,
// and nil for any other failure, or if the guard has done so for maxExcused.
func (n *Network) deferred(k key, p *plan, err error) error {
	refusal, ok := errors.AsType[*fault.Error](err)
	if !ok || refusal.Kind != fault.Limited {
		return nil
	}
	n.noteBusy()
	n.mu.Lock()
	s := n.slotLocked(k)
	if s.deferral.since.IsZero() {
		s.deferral = deferral{path: p.path, since: time.Now()}
	}
	believed := time.Since(s.deferral.since) < maxExcused
	var idle []*openCircuit
	if refusal.RetryAfter == 0 { // waiting alone frees no circuit
		idle = n.surplus(0)
		n.recent = nil
	}
	n.mu.Unlock()
	for _, c := range idle {
		c.retire()
	}
	if !believed || !n.busy.holds() {
		return nil
	}
	return fault.ErrBusy
}

// resume returns the deferred path, and whether it still fits a query.
func (d deferral) resume(q paths.Query) (paths.Path, bool) {
	return d.path, time.Since(d.since) < maxExcused && d.path.Guard == q.Guard && slices.Contains(q.Swarm, d.path.Storage)
}
