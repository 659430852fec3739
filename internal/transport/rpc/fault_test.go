package rpc

import (
	"testing"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
)

func TestReasonSurvivesAForwardedCall(t *testing.T) {
	forward := func(err error) error {
		return FromStatus("call guard", ToStatus(FromStatus("call leader", ToStatus(err))))
	}
	revoked := forward(fault.New(fault.Denied, "", "any wording").Because(reason.AccessRevokedFor, "rest", "spam"))
	if !fault.HasReason(revoked, reason.AccessRevokedFor) || fault.ReasonOf(revoked).Quote() != "spam" {
		t.Errorf("got %v, want AccessRevokedFor with the operator's words", fault.ReasonOf(revoked))
	}
	old := forward(fault.New(fault.Denied, "", "this account is no steward of the cluster: ask its admin"))
	if !fault.HasReason(old, reason.NoSteward) {
		t.Errorf("from release 0.7: got %v, want NoSteward", fault.ReasonOf(old))
	}
}
