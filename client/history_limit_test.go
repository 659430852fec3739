package client_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// withLimitedDevice plays a story in which Alice has a message from before she linked a device without history.
func withLimitedDevice(t *testing.T, story func(t *testing.T, m mailboxes, alice, limited, bob *device)) {
	t.Helper()
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, words := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		befriend(t, alice, bob)
		must(t, bob.stored(t, alice, "earlier"))
		time.Sleep(time.Minute)
		alice.KeepHistory(true)
		limited := link(t, m, alice, words, "limited")
		alice.KeepHistory(false)
		time.Sleep(time.Minute)
		story(t, m, alice, limited, bob)
	})
}

func TestSenderEnforcesTheHistoryLimit(t *testing.T) {
	withLimitedDevice(t, func(t *testing.T, _ mailboxes, alice, limited, _ *device) {
		must(t, limited.AskForEverything())
		time.Sleep(10 * time.Minute)
		if limited.allTexts(t)["earlier"] {
			t.Error("the device got a message from before its limit by asking for it")
		}
	})
}

func TestRelinkedCopyKeepsItsHistoryFromLimitedDevices(t *testing.T) {
	withLimitedDevice(t, func(t *testing.T, _ mailboxes, alice, limited, bob *device) {
		second := start(t, alice.copyProfile(t))
		var err error
		for i := 0; err == nil && i < 2; i++ { // the first write may precede the fence notice
			err = second.stored(t, bob, fmt.Sprint("from the copy ", i))
			time.Sleep(5 * time.Second)
		}
		if !errors.Is(err, fault.Denied) {
			t.Fatalf("the copy writes: got %v, want denied", err)
		}
		linkCopy(t, alice, second, bob)
		time.Sleep(10 * time.Minute)
		if limited.allTexts(t)["earlier"] {
			t.Error("the limited device got the copy's history")
		}
	})
}
