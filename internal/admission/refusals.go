package admission

import (
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
)

// Clients of release 0.7 translate a refusal by its wording, so a changed text appears there in English.

func denied(id reason.ID, detail string) error {
	return fault.New(fault.Denied, "", "%s", detail).Because(id)
}

func errUnknownInvitation() error {
	return denied(reason.InvitationUnknown, "the cluster does not know this invitation")
}

// errClock refuses a change whose times suggest that its signer's clock is wrong.
func errClock(format string, args ...any) error {
	return fault.New(fault.Invalid, "", format+": check this machine's clock", args...).Because(reason.ClockWrong)
}
