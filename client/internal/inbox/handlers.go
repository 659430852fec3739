package inbox

import (
	"reflect"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Mail is a message from another account, or from this account to itself.
type Mail struct {
	*account.Incoming
	From     people.Person
	Body     *bodyv1.Body // decoded and validated form of Incoming.Body
	Envelope envelope.Envelope
}

// A MailHandler applies a message. It returns only store errors.
type MailHandler func(*store.Tx, *core.Effects, *Mail) error

// A CopyHandler applies a copy from another device of the account. It returns only store errors.
type CopyHandler func(tx *store.Tx, fx *core.Effects, copy []byte, storedAt unixms.Time) error

// A MailKind has the handlers of one kind of body. Those that it does not need are nil.
type MailKind struct {
	// Body has the type of the kind, such as (*bodyv1.Body_Receipt)(nil).
	Body any
	// Apply applies a verified message.
	Apply MailHandler
	// ApplyUnverified takes the place of Apply for a body that authenticates its author itself.
	ApplyUnverified MailHandler
	// Summarize describes a stranger's unverified message. Without it, the user does not see one.
	Summarize Summary
}

// kindOf returns the handlers of a body, which are all nil if its kind is not listed.
func (c *Inbox) kindOf(body *bodyv1.Body) MailKind {
	for _, kind := range c.Hooks.Mail {
		if reflect.TypeOf(kind.Body) == reflect.TypeOf(body.GetKind()) {
			return kind
		}
	}
	return MailKind{}
}
