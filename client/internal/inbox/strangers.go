package inbox

import (
	"context"
	"slices"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// A message carries no certificates if its sender has more than account.MaxLinks, as any account has after four months. Only
// the sender's log verifies it then, and reading that shows that this device is online. So mail from an account that is no
// contact takes one of two ways: if the device expects it, the log is read at once; otherwise it is a request, which the user
// can open.

// maxExamined bounds the held envelopes that are decrypted to find expected mail. An inbox holds as many of strangers.
const maxExamined = 200

// A Claim is mail whose sender may not be the account that it names.
type Claim struct {
	Sender   ident.AccountID
	Body     *bodyv1.Body
	StoredAt unixms.Time
}

// An Expectation reports whether the device waits for such mail, and so may read its sender's log.
type Expectation func(*store.Tx, *Claim) bool

// A Summary returns the text that stands for unverified mail in a request, or "" if the user is not to see it.
type Summary func(*store.Tx, *Claim) string

func (c *Inbox) expects(tx *store.Tx, m *Claim) bool {
	return !c.people.Blocked(tx, m.Sender) && slices.ContainsFunc(c.Hooks.Expected, func(f Expectation) bool { return f(tx, m) })
}

// prepareExpected runs Hooks.Prepare for a batch.
func (c *Inbox) prepareExpected(ctx context.Context, batch []opened) {
	var expected []*Claim
	_ = c.core.View(func(tx *store.Tx) error { // the transaction that applies the batch reports a failure
		for _, o := range batch {
			if o.in == nil || o.in.Sender == c.core.Me || c.core.IsTrue(tx, devicesync.ContactApproved, string(o.in.Sender[:])) {
				continue
			}
			body, ok := content.DecodeBody(o.in.Body)
			claim := &Claim{Sender: o.in.Sender, Body: body, StoredAt: o.env.StoredAt}
			if ok && c.expects(tx, claim) {
				expected = append(expected, claim)
			}
		}
		return nil
	})
	if len(expected) > 0 {
		c.Hooks.Prepare(ctx, expected)
	}
}

func (c *Inbox) isExpected(tx *store.Tx, o *opened) bool {
	body, ok := content.DecodeBody(o.in.Body)
	return ok && c.expects(tx, &Claim{Sender: o.in.Sender, Body: body, StoredAt: o.env.StoredAt})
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
// mail anew, because an expectation can arise after its arrival, as with a sibling's documents.
func (c *Inbox) awaitedSenders(tx *store.Tx) []ident.AccountID {
	senders := tx.UnverifiedSenders()
	for _, held := range tx.UnverifiedOfStrangers(maxExamined) {
		if slices.Contains(senders, held.Sender) {
			continue
		}
		if c.lookups.running(held.Sender) || c.isHeldExpected(tx, held) {
			senders = append(senders, held.Sender)
		}
	}
	return senders
}

func (c *Inbox) isHeldExpected(tx *store.Tx, held store.UnverifiedMessage) bool {
	o, err := c.openHeld(tx, held)
	return err == nil && o.err == nil && o.in != nil && c.isExpected(tx, o)
}

func hasText(encoded []byte) bool {
	body, _ := content.DecodeBody(encoded) // nil if it is malformed
	return body.GetText().GetText() != ""
}
