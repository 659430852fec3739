package client_test

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
)

// Transactions change the documents in memory. One that begins just as another fails must not get those changes, because
// it would store them.
func TestFailedChangeIsNeverVisible(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		c := idleClient(t, cluster)
		c.SetStoreHook(func(string) error { return errors.New("the disk failed") })
		var done atomic.Bool
		var reader sync.WaitGroup
		reader.Go(func() {
			for !done.Load() {
				if name := c.Account().Name; name != "Alice" {
					t.Errorf("got name %q, want Alice", name)
					return
				}
			}
		})
		for range 50 {
			if err := c.Rename(t.Context(), "Alicia"); err == nil {
				t.Error("rename: got no error from a failing store")
			}
		}
		done.Store(true)
		reader.Wait()
	})
}

// Servers such as the daemon recover from a panic in a request, and go on with the same client.
func TestChangeThatPanicsIsNotStoredByTheNext(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		c := idleClient(t, cluster)
		c.SetStoreHook(func(string) error { panic("bug") })
		func() {
			defer func() {
				if recover() == nil {
					t.Error("rename: got no panic")
				}
			}()
			c.Rename(t.Context(), "Alicia")
		}()
		c.SetStoreHook(nil)
		must(t, c.Set(t.Context(), "typing", false))
		if name := c.Account().Name; name != "Alice" {
			t.Errorf("got name %q, want Alice", name)
		}
	})
}
