package client_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// idleClient returns a client that does not run, so that all its events come from the test.
func idleClient(t *testing.T, cluster mailboxes) *client.Client {
	t.Helper()
	alice, _ := create(t, cluster, "Alice")
	alice.stop()
	c, err := client.Open(alice.cfg)
	must(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

// queuedEvents returns the events that wait in a subscription.
func queuedEvents(t *testing.T, events *client.Subscription) []client.Event {
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	var all []client.Event
	for {
		e, err := events.Next(ended)
		if err != nil {
			return all
		}
		all = append(all, e)
	}
}

func TestEventsOfALaterTransactionDoNotOvertake(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		c := idleClient(t, cluster)
		events := c.Events()
		defer events.Close()
		must(t, c.EmitNotice("first", func() {
			must(t, c.EmitNotice("second", func() {}))
		}))
		var got []string
		for _, e := range queuedEvents(t, events) {
			got = append(got, e.Text)
		}
		if want := []string{"first", "second"}; !slices.Equal(got, want) {
			t.Errorf("got events %q, want %q", got, want)
		}
	})
}

// A program that sees a message in the store finds its event without waiting.
func TestEventIsQueuedOnceItsChangeIsVisible(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		c := idleClient(t, cluster)
		events := c.Events()
		defer events.Close()
		var got []client.Event
		must(t, c.EmitNotice("stored", func() { got = queuedEvents(t, events) }))
		if len(got) != 1 {
			t.Errorf("got %d events right after the transaction, want 1", len(got))
		}
	})
}

func TestFailedTransactionHasNoEvents(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		c := idleClient(t, cluster)
		events := c.Events()
		defer events.Close()
		c.SetStoreHook(func(point string) error { return fmt.Errorf("failed at %s", point) })
		if err := c.Rename(t.Context(), "Alicia"); err == nil {
			t.Fatal("rename: got no error from a failing store")
		}
		if got := queuedEvents(t, events); len(got) != 0 {
			t.Errorf("got events %+v, want none", got)
		}
	})
}

func TestLastDiskEventTellsTheCurrentState(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		c := idleClient(t, cluster)
		events := c.Events()
		defer events.Close()
		var failOnce atomic.Bool
		c.SetStoreHook(func(point string) error {
			if point == "commit" && failOnce.Swap(false) {
				return errDiskFull
			}
			return nil
		})
		for round := range 1000 {
			failOnce.Store(true)
			var writers sync.WaitGroup
			for range 3 {
				writers.Go(func() { c.EmitNotice("one of these fails", func() {}) })
			}
			writers.Wait()
			must(t, c.EmitNotice("the disk has space", func() {}))
			var got []bool
			for _, e := range queuedEvents(t, events) {
				if e.Kind == client.EventDisk {
					got = append(got, e.Cause != nil)
				}
			}
			if want := []bool{true, false}; !slices.Equal(got, want) {
				t.Fatalf("round %d: got full = %v, want %v", round, got, want)
			}
		}
	})
}
