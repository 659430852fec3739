package admission

import (
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
)

func TestRefusalsHaveAReasonAndTheWordingThatRelease07Reads(t *testing.T) {
	user := Key{1}
	revoked := func(why string) error {
		return (&Roster{Users: []User{{Key: user, RevokedAt: 1, Reason: why}}}).checkUser(user)
	}
	invitation := func(i Invitation) error { return new(Roster).checkInvitation(&i, directory.Params{}, 5) }
	for _, test := range []struct {
		err    error
		id     reason.ID
		phrase string
	}{
		{ErrStranger(), reason.InvitationNeeded, "it admits users by invitation only"},
		{errRemoved(), reason.DeviceRemoved, "this device was removed from its account"},
		{errOutdated(), reason.ClockWrong, "check this machine's clock"},
		{errUnknownInvitation(), reason.InvitationUnknown, "the cluster does not know this invitation"},
		{revoked(""), reason.AccessRevoked, "the operator has revoked your access"},
		{revoked("spam"), reason.AccessRevokedFor, "the operator has revoked your access: spam"},
		{invitation(Invitation{Uses: 1, Used: 1, Until: 9}), reason.InvitationUsed, "the invitation was already used"},
		{invitation(Invitation{Uses: 1, Until: 9, Withdrawn: true}), reason.InvitationRevoked, "the invitation was revoked"},
		{invitation(Invitation{Uses: 1, Until: 1}), reason.InvitationExpired, "the invitation expired on"},
		{invitation(Invitation{Uses: 1, Until: 9, By: user}), reason.InvitationRevoked,
			"the operator no longer accepts invitations from users"},
	} {
		if !fault.HasReason(test.err, test.id) || !strings.Contains(test.err.Error(), test.phrase) {
			t.Errorf("got %v with reason %v, want %q with %s", test.err, fault.ReasonOf(test.err), test.phrase, test.id)
		}
	}
}
