package inbox

import (
	"context"
	"slices"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// A message carries no certificates if its sender has more than account.MaxLinks, as any account has after four months. Only
// the sender's log verifies it then, and reading that shows that this device is online. So the sender decides, whatever the kind
// of mail. The log of a contact or another known account is read at once. A stranger's mail is a request, which the user can open,
// unless it has a credential or contradicts earlier mail.

// maxExamined bounds the held envelopes that are decrypted to find credentials. An inbox holds as many of strangers.
const maxExamined = 200

// A Claim is mail whose sender may not be the account that it names.
type Claim struct {
	Sender   ident.AccountID
	Body     *bodyv1.Body
	StoredAt unixms.Time
}

// A Credential reports whether mail presents something that this account has handed out, to a sender whom the device cannot know
// by its ID.
type Credential func(*store.Tx, *Claim) bool

// A Summary returns the text that stands for unverified mail in a request, or "" if the user is not to see it.
type Summary func(*store.Tx, *Claim) string

// knows reports whether an account's log is read for any mail in its name.
func (c *Inbox) knows(tx *store.Tx, p *people.Person) bool {
	if c.people.Follows(tx, p) {
		return true
	}
	return !c.people.Blocked(tx, p.Account) && c.Hooks.Knows(tx, p.Account)
}

// doubtsPin reports whether an account's log is read because its chain came only with mail, and does not verify other mail. A
// removed device may have made that chain. Only the first such mail shows that this device is online.
func (c *Inbox) doubtsPin(tx *store.Tx, p *people.Person) bool {
	return p.Certs != nil && p.CheckedAt == 0 && !c.people.Blocked(tx, p.Account)
}

func (c *Inbox) hasCredential(tx *store.Tx, m *Claim) bool {
	return !c.people.Blocked(tx, m.Sender) && slices.ContainsFunc(c.Hooks.Credentials, func(f Credential) bool { return f(tx, m) })
}

// credentialIn returns the claim of opened mail, and whether it has a credential.
func (c *Inbox) credentialIn(tx *store.Tx, o *opened) (*Claim, bool) {
	body, ok := content.DecodeBody(o.in.Body)
	claim := &Claim{Sender: o.in.Sender, Body: body, StoredAt: o.env.StoredAt}
	return claim, ok && c.hasCredential(tx, claim)
}

// prepareCredentials runs Hooks.Prepare for a batch.
func (c *Inbox) prepareCredentials(ctx context.Context, batch []opened) {
	var claims []*Claim
	_ = c.core.View(func(tx *store.Tx) error { // the transaction that applies the batch reports a failure
		for _, o := range batch {
			if o.in == nil || o.in.Sender == c.core.Me || c.core.IsTrue(tx, devicesync.ContactApproved, string(o.in.Sender[:])) {
				continue
			}
			if claim, ok := c.credentialIn(tx, &o); ok {
				claims = append(claims, claim)
			}
		}
		return nil
	})
	if len(claims) > 0 {
		c.Hooks.Prepare(ctx, claims)
	}
}

// requestText returns the text that a request shows for a stranger's unverified mail, or "".
func (c *Inbox) requestText(tx *store.Tx, m *Claim) string {
	switch text := m.Body.GetText(); {
	case text != nil && m.Body.GetExpire().GetMode() == bodyv1.Timer_MODE_AFTER_READ:
		return "(a disappearing message)" // its timer starts in a conversation
	case text.GetText() != "":
		return text.GetText()
	case len(text.GetAttachments()) > 0:
		return "(a file)"
	}
	if f := c.kindOf(m.Body).Summarize; f != nil {
		return f(tx, m)
	}
	return ""
}

// awaitedSenders returns the claimed senders of held mail whose logs are read without an action of the user. It examines the
// mail anew, because a sender can become known after its arrival, as with a group's commit or a sibling's documents.
func (c *Inbox) awaitedSenders(tx *store.Tx) []ident.AccountID {
	senders := tx.UnverifiedSenders()
	for _, held := range tx.UnverifiedOfStrangers(maxExamined) {
		if slices.Contains(senders, held.Sender) {
			continue
		}
		if c.lookups.running(held.Sender) || c.isHeldAwaited(tx, held) {
			senders = append(senders, held.Sender)
		}
	}
	return senders
}

func (c *Inbox) isHeldAwaited(tx *store.Tx, held store.UnverifiedMessage) bool {
	if p, err := c.people.Get(tx, held.Sender); err == nil && (c.knows(tx, &p) || c.doubtsPin(tx, &p)) {
		return true
	}
	o, err := c.openHeld(tx, held)
	if err != nil || o.err != nil || o.in == nil {
		return false
	}
	_, ok := c.credentialIn(tx, o)
	return ok
}

func hasText(encoded []byte) bool {
	body, _ := content.DecodeBody(encoded) // nil if it is malformed
	return body.GetText().GetText() != ""
}
