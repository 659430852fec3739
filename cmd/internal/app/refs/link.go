package refs

import (
	"regexp"
	"strings"

	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
)

var linkStart = regexp.MustCompile(`(?i)starling:|https?://`)

// Limits of the search in a pasted text.
const (
	maxLinkStarts = 16
	maxLinkPieces = 64 // mail programs wrap long links and put quotation marks before the pieces
)

// LinkIn returns the first link in a pasted text that IsLink accepts. Without one it returns the text, trimmed.
func LinkIn(text string) string {
	for _, at := range linkStart.FindAllStringIndex(text, maxLinkStarts) {
		pieces := strings.Fields(text[at[0]:])
		for n := 1; n <= min(len(pieces), maxLinkPieces); n++ {
			if link := ident.Pasted(strings.Join(pieces[:n], "")); IsLink(link) {
				return link
			}
		}
	}
	return strings.TrimSpace(text)
}

// IsLink reports whether s is a complete invitation, cluster link, device link, group link or contact link.
func IsLink(s string) bool {
	_, notInvitation := admission.ParseLink(s)
	_, notCluster := directory.ParseLink(s)
	_, notDevice := account.ParsePairing(s)
	_, notGroup := groups.ParseLink(s)
	_, isContact := ContactLink(s)
	return notInvitation == nil || notCluster == nil || notDevice == nil || notGroup == nil || isContact
}

// ContactLink returns the account of a contact link.
func ContactLink(s string) (ident.AccountID, bool) {
	digits, isLink := ident.PastedLink(s, "starling:")
	id, err := ident.ParseAccountID(ident.PastedID(digits))
	return id, isLink && err == nil
}
