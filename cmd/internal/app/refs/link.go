package refs

import (
	"strings"

	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/pasted"
)

// IsLink reports whether s has exactly one complete invitation, cluster link, device link, group link or contact link.
func IsLink(s string) bool {
	// Most texts have none, and each parser would search them again.
	s, err := pasted.Link(s)
	if err != nil || !strings.HasPrefix(s, "starling:") {
		return false
	}
	_, notInvitation := admission.ParseLink(s)
	_, notCluster := directory.ParseLink(s)
	_, notDevice := account.ParsePairing(s)
	_, notGroup := groups.ParseLink(s)
	_, isContact := ContactLink(s)
	return notInvitation == nil || notCluster == nil || notDevice == nil || notGroup == nil || isContact
}

// ContactLink returns the account of a contact link.
func ContactLink(s string) (ident.AccountID, bool) {
	s, _ = pasted.Link(s) // empty if there are several
	digits, isLink := pasted.CutPrefix(s, "starling:")
	id, err := ident.ParseAccountID(pasted.ID(digits))
	return id, isLink && err == nil
}
