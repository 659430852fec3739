package grind

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
)

// A crowd is background work that waits for a gate.
type crowd struct {
	gate    Gate
	passed  []string // guarded by gate
	running sync.WaitGroup
}

func (c *crowd) pass(name string) {
	c.gate.Lock()
	defer c.gate.Unlock()
	c.passed = append(c.passed, name)
}

// newCrowd returns a crowd whose gate the caller holds.
func newCrowd(names ...string) *crowd {
	c := &crowd{}
	c.gate.Lock()
	for _, name := range names {
		c.running.Go(func() { c.pass(name) })
		synctest.Wait()
	}
	return c
}

func (c *crowd) want(t *testing.T, order ...string) {
	t.Helper()
	c.running.Wait()
	if !slices.Equal(c.passed, order) {
		t.Errorf("got the order %q, want %q", c.passed, order)
	}
}

func TestBackgroundWorkPassesInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd("a", "b", "c")
		c.gate.Unlock()
		c.pass("the holder again")
		c.want(t, "a", "b", "c", "the holder again")
	})
}

func TestUserWaitsOnlyForThePresentHolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd("earlier")
		c.running.Go(func() {
			defer c.gate.Prioritize()()
			c.pass("user")
		})
		synctest.Wait()
		c.running.Go(func() { c.pass("later") })
		synctest.Wait()
		c.gate.Unlock()
		c.want(t, "user", "earlier", "later")
	})
}

func TestPriorityEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd("earlier")
		c.running.Go(func() {
			c.gate.Prioritize()()
			c.pass("user")
		})
		synctest.Wait()
		c.gate.Unlock()
		c.want(t, "earlier", "user")
	})
}

func TestUserMayWaitForBackgroundWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd("a", "b")
		done := make(chan struct{})
		go func() {
			defer close(done)
			defer c.gate.Prioritize()()
			c.running.Wait()
		}()
		synctest.Wait()
		c.gate.Unlock()
		<-done
		c.want(t, "a", "b")
	})
}
