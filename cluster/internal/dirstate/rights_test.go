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

// newClub returns an invite-only town of a protocol, with the steward alice and the user bob.
func newClub(t *testing.T, protocol directory.Protocol) *town {
	w := newTown(t, 3, 5)
	for i := range 5 {
		apply(t, w.State, register(w.f, i, 2, func(n *directory.Node) { n.Announce(protocol) }))
	}
	for _, name := range []string{"alice", "bob"} {
		change := admission.Change{Verb: admission.Register, Cluster: w.f.ID}
		apply(t, w.State, Encode(&Enroll{Now: begin, Change: change.Sign(keyOf(name))}))
	}
	w.sets(t, "invite-only", 1)
	w.appoints(t, "alice", true)
	return w
}

func (w *town) sets(t *testing.T, limit string, value uint64) {
	t.Helper()
	params := w.params
	if err := directory.FindLimit(limit).Set(&params, value); err != nil {
		t.Fatal(err)
	}
	w.order(Order{Verb: Limit, Params: params})
}

func (w *town) appoints(t *testing.T, name string, steward bool) {
	t.Helper()
	for _, u := range w.Roster().Users {
		if u.Key == keyOf(name).Public() {
			change := admission.AppointUser(u, steward, begin)
			change.Cluster = w.f.ID
			apply(t, w.State, Encode(&Enroll{Now: begin, Change: change.Sign(adminKey)}))
		}
	}
}

func TestInvitationsEndWithTheRightOfAllUsers(t *testing.T) {
	w := newClub(t, directory.RightsProtocol)
	w.sets(t, "user-invites", 3)
	w.invites(t, "alice", "steward's")
	w.invites(t, "bob", "user's")
	w.sets(t, "user-invites", 1)
	w.wantValid(t, "steward's", "user's")
	w.sets(t, "user-invites", 0)
	w.sets(t, "user-invites", 3)
	w.wantValid(t, "steward's")
}

func TestInvitationsOfStewardsEndWhenTheClusterCloses(t *testing.T) {
	w := newClub(t, directory.RightsProtocol)
	w.sets(t, "user-invites", 3)
	w.invites(t, "alice", "steward's")
	w.invites(t, "bob", "user's")
	w.sets(t, "invite-only", 0)
	w.sets(t, "invite-only", 1)
	w.appoints(t, "alice", true)
	w.wantValid(t, "user's")
}

func TestUpgradeEndsTheInvitationsThatRelease07Suspended(t *testing.T) {
	w := newClub(t, directory.RightsProtocol-1)
	w.invites(t, "alice", "thief's")
	w.invites(t, "admin", "admin's")
	w.appoints(t, "alice", false)
	for i := range 5 {
		w.wantValid(t, "thief's", "admin's") // as on the nodes that are not upgraded
		apply(t, w.State, register(w.f, i, 3, ofThisRelease))
	}
	w.wantValid(t, "admin's")
	if got := w.Roster().Protocol(); got != directory.RightsProtocol {
		t.Errorf("got protocol %d for nodes that join, want %d", got, directory.RightsProtocol)
	}
	w.appoints(t, "alice", true)
	secret := keyOf("invitationthief's")
	question := admission.Change{Verb: admission.Ask, Cluster: w.f.ID, Subject: secret.Public()}
	r := w.Apply(Encode(&Enroll{Now: unixms.Time(begin).Add(time.Minute), Change: question.Sign(secret)}))
	if r.Err == nil || !errors.Is(r.Err, fault.Denied) {
		t.Errorf("after a new appointment: got %v, want Denied", r.Err)
	}
}
