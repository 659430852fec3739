package devicesync

import (
	"errors"
	"testing"

	"github.com/starling-swarm/starling/internal/fault"
)

func TestElementIsAddedByALimitedNumberOfDevices(t *testing.T) {
	element := []byte("x")
	var l log
	for i := range maxDots {
		r := New(device(i))
		mergeAll(t, r, l, indices(len(l)))
		must(t, r.Add(testSet, "g", element))
		must(t, r.Discard(testSet, "g", element))
		l.push(t, r, start)
	}

	newcomer := New(device(maxDots))
	mergeAll(t, newcomer, l, indices(len(l)))
	if err := newcomer.Add(testSet, "g", element); !errors.Is(err, fault.Limited) {
		t.Errorf("one more device: got %v, want Limited", err)
	}
	if err := newcomer.Add(testSet, "g", []byte("y")); err != nil {
		t.Errorf("another element: %v", err)
	}
	veteran := New(device(0))
	mergeAll(t, veteran, l, indices(len(l)))
	if err := veteran.Add(testSet, "g", element); err != nil {
		t.Errorf("a device that has added it before: %v", err)
	}
}
