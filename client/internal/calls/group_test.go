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
