package content

import (
	"slices"

	"github.com/starling-swarm/starling/internal/ident"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// MaxText is the largest text of a message in bytes. Larger things are attachments.
const MaxText = 65_536

// MaxMentions is the maximum number of accounts that a text mentions.
const MaxMentions = 100

// MentionBytes returns account IDs in the form used in message bodies.
func MentionBytes(ids []ident.AccountID) (out [][]byte) {
	for _, id := range ids {
		out = append(out, id[:])
	}
	return out
}

// validMentions validates an untrusted list of mentions.
func validMentions(all [][]byte) bool {
	for _, b := range all {
		if len(b) != len(ident.AccountID{}) || b[0] != ident.AccountType {
			return false
		}
	}
	return len(all) <= MaxMentions
}

// Mentioned returns the accounts that a text mentions.
func Mentioned(t *bodyv1.Text) (out []ident.AccountID) {
	for _, b := range t.GetMentions() {
		out = append(out, ident.AccountID(b))
	}
	return out
}

// Mentions reports whether a text mentions an account.
func Mentions(t *bodyv1.Text, id ident.AccountID) bool {
	return slices.Contains(Mentioned(t), id)
}
