package content

import (
	"cmp"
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

// Addressees returns the accounts that a text mentions, and the author of the message that it answers.
func Addressees(t *bodyv1.Text) []ident.AccountID {
	all := Mentioned(t)
	if author := t.GetQuote().GetAuthor(); len(author) == len(ident.AccountID{}) {
		all = append(all, ident.AccountID(author))
	}
	return all
}

// Concerns reports whether a text counts as a mention of an account. In a group, so do a reply and a mention of everybody.
func Concerns(t *bodyv1.Text, conversation string, id ident.AccountID) bool {
	if !t.GetMentionsAll() && !slices.Contains(Addressees(t), id) {
		return false
	}
	_, notGroup := ident.ParseGroupID(conversation)
	return notGroup == nil || slices.Contains(Mentioned(t), id)
}

// TextOf returns the text of a message or an edit, or nil.
func TextOf(body *bodyv1.Body) *bodyv1.Text { return cmp.Or(body.GetText(), body.GetEdit().GetText()) }
