package calls

import (
	"testing"

	"github.com/starling-swarm/starling/client/internal/callstate"
	"github.com/starling-swarm/starling/internal/ident"
)

func TestOnlyANewJoinIsInvited(t *testing.T) {
	laptop, phone := callstate.Endpoint{1}, callstate.Endpoint{2}
	a := attendance{tried: map[ident.AccountID]presence{{}: {Endpoint: laptop, At: 100}}}
	for join, want := range map[presence]bool{
		{Endpoint: laptop, At: 100}: false,
		{Endpoint: laptop, At: 101}: true,
		{Endpoint: phone, At: 99}:   true, // the laptop's goodbye overtook it
	} {
		if got := a.isNew(join); got != want {
			t.Errorf("%+v: got %v, want %v", join, got, want)
		}
	}
}

func TestExpiredParticipantLeavesNoTraceInAnotherRoom(t *testing.T) {
	const now = 1_000_000
	live := presence{Account: ident.AccountID{5, 2}, At: now}
	busy := room{Group: ident.GroupID{3, 1}, Present: []presence{{Account: ident.AccountID{5, 1}, At: 1}, live}}
	got := withRoom([]room{busy}, room{Group: ident.GroupID{3, 2}}, now)
	if len(got) != 1 || len(got[0].Present) != 1 || got[0].Present[0] != live {
		t.Errorf("got %+v, want one room with the live participant", got)
	}
}
