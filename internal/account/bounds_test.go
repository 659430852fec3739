package account

import (
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
)

func TestOldestTombstoneGivesWay(t *testing.T) {
	alice := newPerson(t, 1, testStart)
	first := alice.devices[0]
	for i := range maxTombstones {
		first.tombs = addTomb(first.tombs, Tombstone{ID: ident.DeviceID{byte(i + 1)}, Reason: TombRevoked})
	}
	kept := slices.Clone(first.tombs[:maxTombstones-1])
	laptop := alice.link("laptop", testStart)
	alice.rotate(first, Rotation{Remove: []ident.DeviceID{laptop.device}}, testStart)

	tablet := alice.link("tablet", testStart)
	for _, s := range []*State{reload(t, first), tablet} {
		got := s.Tombstones()
		if len(got) != maxTombstones || got[0].ID != laptop.device || !slices.Equal(got[1:], kept) {
			t.Errorf("%s: got the tombstones %v, want the laptop's and the %d before it", s.label, got, len(kept))
		}
	}
}

func TestDeviceThatOutsleptItsRatchetRotatesAndGetsMail(t *testing.T) {
	alice := newPerson(t, 1, testStart)
	phone := alice.devices[0]
	now := testStart.Add((maxStride + 10) * 24 * time.Hour)
	phone.Advance(now)
	if _, ok := phone.dayKeys(DayVersion{phone.G(), Day(now)}); ok {
		t.Error("got a key of today from the old generation, want none")
	}
	if at, ok := phone.RotationDue(now); !ok || at.After(now) {
		t.Errorf("got a rotation due at %v, %t, want one that is overdue", at, ok)
	}

	alice.rotate(phone, Rotation{}, now)
	bob := newPerson(t, 2, now)
	mail := bob.send(bob.devices[0], alice, "hello", 0, now)
	if _, err := reload(t, phone).Open(mail, nobody); err != nil {
		t.Errorf("mail after the rotation: %v", err)
	}
}
