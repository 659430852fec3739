package testenv

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// drain is how long, in fake time, the goroutines of a test may take to end after it. gRPC and memberlist let
// idle connections and probes time out instead of ending them.
const drain = 5 * time.Minute

// bubbles holds the tests that run in Bubble.
var bubbles sync.Map

// Bubble runs f in fake time, like synctest.Test, and then gives the goroutines of libraries time to end.
func Bubble(t *testing.T, f func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		bubbles.Store(t, true)
		t.Cleanup(func() {
			time.Sleep(drain)
			bubbles.Delete(t)
		})
		f(t)
	})
}

// InBubble reports whether t was created by Bubble. Test harnesses use it to choose between a network in
// memory and sockets, because a goroutine that waits on a socket stops fake time.
func InBubble(t testing.TB) bool {
	_, ok := bubbles.Load(t)
	return ok
}
