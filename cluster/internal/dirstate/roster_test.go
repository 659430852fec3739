package dirstate

import (
	"errors"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/unixms"
)

func TestStewardsNeedAllNodesAndKeepEarlierOnesOut(t *testing.T) {
	labels := spell("abc", "")
	w := newFleet(t, labels, 3, directory.StewardProtocol-1)
	change := admission.Change{Verb: admission.InviteSteward, Cluster: w.f.ID, Subject: admission.Key{1}, Uses: 1,
		Time: unixms.Time(begin).Add(time.Hour)}
	invite := Encode(&Enroll{Now: begin, Change: change.Sign(adminKey)})
	for i, l := range labels {
		if r := w.Apply(invite); !errors.Is(r.Err, fault.ErrVersion) {
			t.Errorf("with %d upgraded nodes: got %v, want a refusal", i, r.Err)
		}
		w.declare(i, l)
	}
	w.must(w.Apply(invite)).restarts(t)
	if r := w.joins(3, declaring(labels[0], directory.StewardProtocol-1)); !errors.Is(r.Err, fault.Denied) {
		t.Errorf("a node of release 0.6 joins: got %v, want Denied", r.Err)
	}
	w.must(w.joins(4, declaring(labels[0], directory.StewardProtocol)))
}
