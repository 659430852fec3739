package grind

import (
	"runtime"
	"slices"
	"strings"
	"sync"

	"github.com/starling-swarm/starling/internal/notify"
)

// A Gate is a lock that goroutines get in the order of their arrival, unless they have priority. The zero value is unlocked.
//
// A rendering takes dozens of transactions. With one thread, each would otherwise wait for a step of all background work.
type Gate struct {
	mu     sync.Mutex
	held   bool
	queue  []chan struct{} // each Unlock wakes the first
	urgent []string        // the goroutines with priority

	// The last holder had priority. Until a waiter has run, the next caller is presumed to be the same goroutine, because
	// identifying it takes longer than a transaction.
	favored bool
}

// Prioritize lets the calling goroutine overtake those that wait, until it calls end. Others still get the gate whenever
// the caller blocks, so it may wait for them.
func (g *Gate) Prioritize() (end func()) {
	caller := goroutine()
	g.mu.Lock()
	defer g.mu.Unlock()
	g.urgent = append(g.urgent, caller)
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		i := slices.Index(g.urgent, caller)
		g.urgent = slices.Delete(g.urgent, i, i+1)
		g.favored = false
	}
}

// Lock waits for the gate.
func (g *Gate) Lock() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.held || len(g.queue) > 0 && !g.favored {
		g.wait()
	}
	g.held = true
}

// wait returns when it is the caller's turn. It is called with g.mu held, and releases it meanwhile.
func (g *Gate) wait() {
	place := len(g.queue)
	urgent := len(g.urgent) > 0 && slices.Contains(g.urgent, goroutine())
	if urgent {
		place = 0
		g.favored = false
	}
	woken := make(chan struct{}, 1)
	g.queue = slices.Insert(g.queue, place, woken)
	for g.held || g.queue[0] != woken {
		g.mu.Unlock()
		<-woken
		g.mu.Lock()
	}
	g.queue = slices.Delete(g.queue, 0, 1)
	g.favored = urgent
}

// Unlock releases the gate.
func (g *Gate) Unlock() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.held = false
	if len(g.queue) > 0 {
		notify.Wake(g.queue[0])
	}
}

// goroutine identifies the calling goroutine by the first line of its trace. Transactions have no context that could carry
// a priority.
func goroutine() string {
	var trace [32]byte
	n := runtime.Stack(trace[:], false)
	name, _, _ := strings.Cut(string(trace[:n]), " [")
	return name
}
