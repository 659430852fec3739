package membership

import (
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/unixms"
)

func verbs(r Record, l Local) (out []Verb) {
	for _, a := range Next(r, l, now) {
		out = append(out, a.Verb)
	}
	return out
}

func TestLateWordOfAnEarlierMembershipChangesNothing(t *testing.T) {
	var r Record
	r.Admit(7)
	for status := devicesync.GroupJoined; status <= devicesync.GroupDeclined; status++ {
		r.ReadStanding(devicesync.Standing{Status: status, Joined: 3}, 2, Local{}, now)
	}
	if want := (Term{Position: Position{Joined: 7}, Phase: TermOpen}); r.Term != want {
		t.Errorf("got %+v, want %+v", r.Term, want)
	}
}

func TestDepartureOutranksTheRemovalThatConfirmsIt(t *testing.T) {
	var left, removed Record
	left.End(3, TermLeft, 2)
	removed.End(3, TermRemoved, 4)
	r := Merge(removed, left)
	if got := Derive(r, Local{}, now).Status; got != Left || r.Term.Past != 4 {
		t.Errorf("got %s before generation %d, want left before 4", got, r.Term.Past)
	}
}

func TestRefusalErasesNoKeys(t *testing.T) {
	var r Record
	r.Admit(3)
	r.Begin(ID{1}, []byte{1}, Invitation{}, Local{}, now)
	r.Refuse(3)
	if got := Derive(r, Local{}, now).Status; got != Removed {
		t.Errorf("without keys: got %s, want removed", got)
	}
	if l := (Local{Joined: 3}); Derive(r, l, now).Status != Joined || len(verbs(r, l)) > 0 {
		t.Errorf("with keys: got %s and the actions %v, want joined and none", Derive(r, l, now).Status, verbs(r, l))
	}
	if !r.Enters(5, ID{1}, Local{}) {
		t.Error("another admin's welcome is not accepted")
	}
}

func TestSentJoinRequestIsLookedForWhileTheAccountSeeksItsKeys(t *testing.T) {
	var r Record
	r.Admit(3)
	r.Begin(ID{1}, []byte{1}, Invitation{}, Local{}, now)
	r.Begin(ID{2}, []byte{1}, Invitation{ID: ID{9}, Head: 5}, Local{}, now)
	if got, want := verbs(r, Local{}), []Verb{SeekKeys}; !slices.Equal(got, want) {
		t.Errorf("before the request: got the actions %v, want %v", got, want)
	}
	r.Refuse(3)
	r.SetRequest(ID{2}, Request{Body: []byte{1}})
	if got, want := verbs(r, Local{}), []Verb{AskAdmins}; !slices.Equal(got, want) {
		t.Errorf("after the refusal: got the actions %v, want %v", got, want)
	}
	r.Begin(ID{3}, []byte{1}, Invitation{}, Local{}, now)
	if got, want := verbs(r, Local{}), []Verb{Look, SeekKeys}; !slices.Equal(got, want) {
		t.Errorf("after another rejoin: got the actions %v, want %v", got, want)
	}
	// The request was renewed until the rejoin began, so its age says nothing.
	l := Local{Keep: time.Hour}
	if r.Settled(r.Attempts[ID{2}], l, unixms.Time(now).Add(2*l.Keep)) {
		t.Error("the join is settled, although the account still wants it")
	}
}

func TestAdmissionAfterARestoreOutranksTheLostOne(t *testing.T) {
	var lost Record
	lost.Admit(7)
	r := lost.Clone()
	r.Undo(7)
	if got := verbs(r, Local{Joined: 7, Unsure: true}); len(got) > 0 {
		t.Errorf("a device that has yet to compare the logs: got the actions %v, want none", got)
	}
	if got := verbs(r, Local{Joined: 7}); len(got) != 1 || got[0] != RecordTerm {
		t.Errorf("a device that has seen the commit replayed: got the actions %v, want RecordTerm", got)
	}

	r.Receive(Offer{Invitation: Invitation{ID: ID{1}, Head: 4, Personal: true, Direct: true, Expires: 9}, ByAdmin: true})
	if got := verbs(r, Local{}); len(got) != 1 || got[0] != Accept {
		t.Errorf("an admin's invitation: got the actions %v, want Accept", got)
	}
	r.Admit(5)
	r.End(5, TermRemoved, 2)
	if got := Merge(lost, r).Term; got.Joined != 5 || !got.Ended() {
		t.Errorf("got %+v, want the end of the later admission", got)
	}
}

func TestNewKeysAtAnEarlierIndexShowARestore(t *testing.T) {
	var r Record
	r.End(7, TermRemoved, 3)
	r.Begin(ID{1}, []byte{1}, Invitation{ID: ID{2}, Direct: true}, Local{}, now)
	if r.Enters(5, ID{9}, Local{}) || !r.Enters(5, ID{1}, Local{}) {
		t.Error("want only the keys of the new attempt to enter")
	}
}
