package circuit

import (
	"context"
	"time"

	"golang.org/x/time/rate"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/retry"
)

// Each retry of a request or a subscription needs a new circuit, and so does each hedge. One token bucket therefore bounds
// all the load that failures add.
const (
	budgetBurst            = maxPool
	budgetRate  rate.Limit = 2
	busyCost               = 16 // tokens of a circuit while the cluster is busy; otherwise one
	// A slot that has had no replacement for repeatWithin gets one at once, so those that keep failing cannot starve it.
	repeatWithin = time.Minute
	// The own inbox may overdraw the budget this long after its last replacement, because other slots that retry would win most
	// tokens. It is longer than the bucket takes to gain busyCost, so the debt is at most one circuit.
	overdrawAfter = 10 * time.Second

	budgetPauseMin = 500 * time.Millisecond
	budgetPauseMax = 4 * time.Second
)

// spend waits until the budget allows a circuit that replaces a failed one. Errors: Unavailable (ctx ended).
func (n *Network) spend(ctx context.Context, k key, s *slot) error {
	for pause := budgetPauseMin; ; pause = retry.Double(pause, budgetPauseMin, budgetPauseMax) {
		cost := busyCost
		if !n.busy.holds() {
			cost, pause = 1, budgetPauseMin
		}
		if n.mayReplace(k, time.Since(s.replaced), cost) {
			s.replaced = time.Now()
			return nil
		}
		if !sleep(ctx, pause/2+n.jitter(pause/2)) {
			return fault.Wrap(fault.Unavailable, "build circuit", ctx.Err())
		}
	}
}

// mayReplace reports whether the budget allows a circuit for k, which last had a replacement age ago, and charges it.
func (n *Network) mayReplace(k key, age time.Duration, cost int) bool {
	if age >= repeatWithin {
		return true
	}
	if n.isOwnInbox(k) && age >= overdrawAfter {
		n.budget.ReserveN(time.Now(), cost)
		return true
	}
	return n.budget.AllowN(time.Now(), cost)
}

// mayHedge reports whether the budget allows a hedge, and charges it.
func (n *Network) mayHedge() bool { return !n.busy.holds() && n.budget.Allow() }

// pace waits until a new circuit is within the limit creates-per-connection, because a refusal would slow the client down
// as if the cluster were busy. Guards allow twice the burst, which leaves room for hedges. Errors: Unavailable (ctx ended).
func (n *Network) pace(ctx context.Context, d *directory.Directory) error {
	perSecond := d.Params.Full().CreatesPerConn
	n.creates.SetBurst(int(perSecond))
	n.creates.SetLimit(rate.Limit(perSecond))
	if err := n.creates.Wait(ctx); err != nil {
		return fault.Wrap(fault.Unavailable, "build circuit", err)
	}
	return nil
}
