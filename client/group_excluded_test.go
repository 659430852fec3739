package client_test

import (
	"bytes"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"
)

// groupRetries counts the log records of a group's failed steps.
type groupRetries struct{ atomic.Int64 }

func (n *groupRetries) Write(record []byte) (int, error) {
	if bytes.Contains(record, []byte(`msg="group `)) {
		n.Add(1)
	}
	return len(record), nil
}

func TestRevokedDeviceStopsRetryingItsGroups(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		alice, _ := create(t, cluster, "Alice")
		bob, words := create(t, cluster, "Bob")
		approve(t, alice, bob)
		id := alice.group(t, "walkers").ID
		alice.let(t, id, bob)
		retries := new(groupRetries)
		cfg := config(t, cluster, "phone")
		cfg.Logger = slog.New(slog.NewTextHandler(retries, &slog.HandlerOptions{Level: slog.LevelDebug}))
		phone := linkWith(t, cfg, bob, words)
		time.Sleep(time.Minute)
		must(t, bob.Device(phone.Account().Device).Revoke(patient(t)))
		time.Sleep(10 * time.Minute)
		if retries.Swap(0) == 0 {
			t.Fatal("the group has not excluded the phone")
		}
		time.Sleep(time.Hour)
		if got := retries.Load(); got != 0 {
			t.Errorf("got %d retries in an hour, want none", got)
		}
	})
}
