package client_test

import (
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/directory"
)

func TestDevicesLearnEachOthersRelease(t *testing.T) {
	for name, c := range map[string]struct {
		online   time.Duration
		field    devicesync.Field
		value    []byte
		outdated bool
	}{
		"the last release, which states no protocol": {15 * 24 * time.Hour, devicesync.DeviceSpeaks, nil, false},
		"a protocol that is too low": {time.Hour, devicesync.DeviceSpeaks,
			devicesync.Uint(uint64(directory.OldestProtocol - 1)), true},
		"no renewals since the day of its link": {time.Hour, devicesync.DeviceRenews, nil, false},
		"no renewals after two weeks":           {15 * 24 * time.Hour, devicesync.DeviceRenews, nil, true},
	} {
		t.Run(name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T, m mailboxes) {
				first, words := create(t, m, "alice")
				second := link(t, m, first, words, "second")
				id := second.Account().Device
				time.Sleep(c.online)
				for _, got := range []uint64{first.StatedProtocol(id), second.StatedProtocol(first.Account().Device)} {
					if got != uint64(directory.CurrentProtocol) {
						t.Errorf("a sibling has stated protocol %d, want %d", got, directory.CurrentProtocol)
					}
				}
				second.kill(t)
				must(t, first.Restate(id, c.field, c.value))
				all, err := first.Devices(t.Context())
				must(t, err)
				if slices.ContainsFunc(all.Devices, func(d client.Device) bool { return d.Outdated != (c.outdated && d.ID == id) }) {
					t.Errorf("got %+v, want the second device to be outdated: %v", all.Devices, c.outdated)
				}
			})
		})
	}
}
