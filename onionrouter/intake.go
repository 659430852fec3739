package onionrouter

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/retry"
)

// A guard whose line is full admits few new circuits. It raises their rate slowly afterwards, because those that wait would
// otherwise fill the line again before any has carried a message.
const (
	minIntake      = 1                      // circuits a second, so that newcomers do not starve
	intakeHalvings = 8                      // from no limit to minIntake
	intakeHalves   = 250 * time.Millisecond // while the line is full
	intakeDoubles  = 5 * time.Second        // while it is not
	// holdCreate is how long a guard holds a create packet before it refuses it. An earlier answer would only make
	// the client send the next one.
	holdCreate = 15 * time.Second
)

// errBusy refuses a circuit before its create packet is opened, so it cannot depend on the path.
var errBusy = &fault.Error{Kind: fault.Limited, Detail: "this node's line is full", RetryAfter: time.Second}

// intake limits the rate of new circuits. The zero value has no limit.
type intake struct {
	mu       sync.Mutex
	halvings float64
	at       time.Time // of the last call
	tokens   float64
}

// allow reports whether a circuit may be admitted now.
func (in *intake) allow(full bool, now time.Time) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	passed := max(now.Sub(in.at), 0).Seconds()
	in.at = now
	perSecond := float64(minIntake)
	if full {
		in.halvings = min(in.halvings+min(passed/intakeHalves.Seconds(), 1), intakeHalvings)
	} else {
		in.halvings = max(in.halvings-passed/intakeDoubles.Seconds(), 0)
		perSecond *= math.Exp2(intakeHalvings - in.halvings)
	}
	in.tokens = min(in.tokens+passed*perSecond, perSecond)
	if in.tokens < 1 {
		return !full && in.halvings == 0
	}
	in.tokens--
	return true
}

// awaitRoom returns once the line has room for a client's new circuit. Errors: errBusy.
func (r *Router) awaitRoom(ctx context.Context) error {
	for began := time.Now(); !r.intake.allow(r.lineFullNow(), time.Now()); {
		// The longer the wait, the rarer the tries, so that those who wait do not all enter at once.
		pause := retry.Jitter(100*time.Millisecond, time.Second+time.Since(began)/2)
		if time.Since(began) >= holdCreate || retry.Sleep(ctx, pause) != nil {
			return errBusy
		}
	}
	return nil
}
