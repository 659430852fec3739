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

// A DeltaHandler applies another device's change to the documents. It returns only store errors.
type DeltaHandler func(tx *store.Tx, fx *core.Effects, delta []byte, e envelope.Envelope) error

// A LinkHandler applies a join request from a device that has proved knowledge of the recovery phrase.
type LinkHandler func(*store.Tx, *core.Effects, *account.LinkRequest)

// handlers holds the handlers that other packages register. Mail of an unregistered kind goes to rest.
type handlers struct {
	mail       map[reflect.Type]MailHandler
	unverified map[reflect.Type]MailHandler
	summaries  map[reflect.Type]Summary
	expected   []Expectation
	rest       MailHandler
	profile    MailHandler
	copies     map[account.CopyKind]CopyHandler
	delta      DeltaHandler
	link       LinkHandler
}

func kindOf(body *bodyv1.Body) reflect.Type { return reflect.TypeOf(body.GetKind()) }

// OnMail registers the handler for verified messages whose body kind has the type of example, such as
// (*bodyv1.Body_Receipt)(nil). Call it before Run.
func (c *Inbox) OnMail(example any, f MailHandler) { c.handlers.mail[reflect.TypeOf(example)] = f }

// OnUnverifiedMail is like OnMail, for bodies that authenticate their author themselves.
func (c *Inbox) OnUnverifiedMail(example any, f MailHandler) {
	c.handlers.unverified[reflect.TypeOf(example)] = f
}

// OnProfile registers a handler that also sees every verified message with a profile.
func (c *Inbox) OnProfile(f MailHandler) { c.handlers.profile = f }

// OnCopy registers the handler for one kind of copy from the account's other devices.
func (c *Inbox) OnCopy(kind account.CopyKind, f CopyHandler) { c.handlers.copies[kind] = f }

// OnDelta registers the handler for changes to the documents.
func (c *Inbox) OnDelta(f DeltaHandler) { c.handlers.delta = f }

// OnLink registers the handler for requests to join the account.
func (c *Inbox) OnLink(f LinkHandler) { c.handlers.link = f }
