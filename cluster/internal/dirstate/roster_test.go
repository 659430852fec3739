package dirstate

import (
	"bytes"
	"errors"
	"slices"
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
	w.must(w.joins(4, declaring(labels[0], directory.CurrentProtocol)))
}

// invites enrolls an invitation that is labelled with the name of its key.
func (w *town) invites(t *testing.T, name, label string) {
	change := admission.Change{Verb: admission.Invite, Cluster: w.f.ID, Subject: keyOf("invitation" + label).Public(), Uses: 1,
		Text: label, Time: unixms.Time(begin).Add(time.Hour)}
	apply(t, w.State, Encode(&Enroll{Now: begin, Change: change.Sign(keyOf(name))}))
}

func (w *town) wantValid(t *testing.T, want ...string) {
	t.Helper()
	w.restarts(t)
	var got []string
	for _, i := range w.Roster().Valid(begin) {
		got = append(got, i.Label)
	}
	if !slices.Equal(got, want) {
		t.Errorf("got the valid invitations %q, want %q", got, want)
	}
}

func TestInvitationsEndWithTheirAdminKey(t *testing.T) {
	w := newTown(t, 3, 5)
	announce := func(serial uint64, p directory.Protocol) {
		for i := range 5 {
			apply(t, w.State, register(w.f, i, serial, func(n *directory.Node) { n.Announce(p) }))
		}
		signAll(t, w.State, 0, 1)
	}
	announce(2, directory.AttributionProtocol-1)
	w.amends(directory.AdminSigner, adminKey, "admin", "bob")
	w.invites(t, "bob", "old")
	before := w.Roster()

	announce(3, directory.AttributionProtocol)
	w.invites(t, "admin", "kept")
	w.invites(t, "bob", "ended")
	w.amends(directory.AdminSigner, adminKey, "admin")
	w.wantValid(t, "old", "kept")
	if patched, err := before.Patch(before.Delta(w.Roster())); err != nil || !bytes.Equal(patched.Encode(), w.Roster().Encode()) {
		t.Errorf("a delta leads to another roster: %v", err)
	}

	w.amends(directory.AdminSigner, adminKey, "admin", "bob")
	w.wantValid(t, "old", "kept")
	w.amends(directory.AdminSigner, adminKey, "carol")
	w.wantValid(t)
}

func TestUpgradeRaisesKeepDaysUnlessItWasSet(t *testing.T) {
	for chosen, want := range map[uint64]int{0: 90, 14: 14, 30: 30} {
		w := newTown(t, 3, 5)
		if chosen != 0 {
			if err := directory.FindLimit("keep-days").Set(&w.params, chosen); err != nil {
				t.Fatal(err)
			}
		}
		for i := range 5 {
			apply(t, w.State, register(w.f, i, 2, ofThisRelease))
		}
		d := current(t, w.State)
		// A device of release 0.7 reads the parameters as under its own protocol.
		earlier := directory.FindLimit("keep-days").Of(d.Params.Under(directory.LongKeepProtocol - 1))
		if d.KeepDays() != want || earlier != uint64(want) {
			t.Errorf("set to %d: got %d days, and %d on an earlier device, want %d", chosen, d.KeepDays(), earlier, want)
		}
	}
}
