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

// Mail is a message of another account, or of the own one to itself.
type Mail struct {
	*account.Incoming
	From     people.Person
	Body     *bodyv1.Body // decoded and checked; Incoming.Body is its bytes
	Envelope envelope.Envelope
}

// A MailHandler applies a message. An error is one of the store.
type MailHandler func(*store.Tx, *core.Effects, *Mail) error

// A CopyHandler applies what another own device told the others, stored at an instant.
// An error is one of the store.
type CopyHandler func(tx *store.Tx, fx *core.Effects, copy []byte, storedAt unixms.Time) error

// A DeltaHandler applies another device's change of the documents. An error is one of the store.
type DeltaHandler func(tx *store.Tx, fx *core.Effects, delta []byte, e envelope.Envelope) error

// A LinkHandler applies a request of a device to join the account, which is proven to know the recovery
// phrase.
type LinkHandler func(*store.Tx, *core.Effects, *account.LinkRequest)

// handlers says who applies what. The rooms register themselves; a kind that nobody registered goes to rest.
type handlers struct {
	mail       map[reflect.Type]MailHandler
	unverified map[reflect.Type]MailHandler
	rest       MailHandler
	profile    MailHandler
	copies     map[account.CopyKind]CopyHandler
	delta      DeltaHandler
	link       LinkHandler
}

func kindOf(body *bodyv1.Body) reflect.Type { return reflect.TypeOf(body.GetKind()) }

// OnMail registers who applies messages whose body is of the kind of an example, such as
// (*bodyv1.Body_Receipt)(nil), from senders that are verified. Register before Run.
func (c *Inbox) OnMail(example any, f MailHandler) { c.handlers.mail[reflect.TypeOf(example)] = f }

// OnUnverifiedMail is OnMail for bodies that prove by themselves who wrote them.
func (c *Inbox) OnUnverifiedMail(example any, f MailHandler) {
	c.handlers.unverified[reflect.TypeOf(example)] = f
}

// OnProfile registers a handler that also sees every verified message with a profile.
func (c *Inbox) OnProfile(f MailHandler) { c.handlers.profile = f }

// OnCopy registers who applies copies of a kind from own devices.
func (c *Inbox) OnCopy(kind account.CopyKind, f CopyHandler) { c.handlers.copies[kind] = f }

// OnDelta registers who applies changes of the documents.
func (c *Inbox) OnDelta(f DeltaHandler) { c.handlers.delta = f }

// OnLink registers who applies requests to join the account.
func (c *Inbox) OnLink(f LinkHandler) { c.handlers.link = f }
