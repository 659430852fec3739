package client

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/pushwire"
	"github.com/starling-swarm/starling/internal/reason"
)

// WebPushHandle controls the Web Push notifications of this device, which runs in a browser. They tell it of messages
// and calls that it has not fetched. Only this device can find out their senders and previews. Whichever device of the account is running keeps the
// registrations in step with groups, mutes and blocks.
type WebPushHandle struct{ c *Client }

// WebPush returns the handle of this device's notifications.
func (c *Client) WebPush() WebPushHandle { return WebPushHandle{c} }

// WebPush is the state of a device's notifications.
type WebPush struct {
	Key      []byte // the applicationServerKey with which the browser must subscribe
	Endpoint string // of the subscription; "": notifications are off
	// Renew is set if a device that knew the subscription has since been removed from the account. It could send
	// notifications until the browser subscribes again.
	Renew bool
	// Unavailable is why no notifications are sent, such as quiet mode, or nil.
	Unavailable error
}

// WebPushSubscription holds the fields of a browser's PushSubscription.
type WebPushSubscription struct {
	Endpoint string
	P256DH   []byte
	Auth     []byte
	Origin   string // of the app; push services are given it as the sender's contact
}

// Get returns the state.
func (h WebPushHandle) Get(ctx context.Context) (state WebPush, err error) {
	if err := ctx.Err(); err != nil {
		return state, err
	}
	signer, err := (&pushwire.Subscription{Signer: h.c.push.Signer()}).SigningKey()
	if err != nil {
		return state, err
	}
	if state.Key, err = signer.PublicKey.Bytes(); err != nil {
		return state, err
	}
	err = h.c.core.View(func(tx *store.Tx) error {
		if sub, exposed := h.c.push.Own(tx); sub != nil {
			state.Endpoint, state.Renew = sub.Endpoint, exposed
		}
		state.Unavailable = h.c.push.Unavailable(tx)
		return nil
	})
	return state, err
}

// Subscribe turns notifications on, or replaces the subscription. Run stores the registrations, and Flush waits for
// that. Errors: Invalid (s), and those of WebPush.Unavailable.
func (h WebPushHandle) Subscribe(ctx context.Context, s WebPushSubscription) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	sub := &pushwire.Subscription{Endpoint: s.Endpoint, Signer: h.c.push.Signer(), Contact: s.Origin}
	if len(s.P256DH) != len(sub.Public) || len(s.Auth) != len(sub.Auth) {
		return fault.New(fault.Invalid, "check push subscription", "the keys have %d and %d bytes, want %d and %d",
			len(s.P256DH), len(s.Auth), len(sub.Public), len(sub.Auth))
	}
	copy(sub.Public[:], s.P256DH)
	copy(sub.Auth[:], s.Auth)
	if err := sub.Check(); err != nil {
		return err
	}
	return h.c.push.Set(sub)
}

// Unsubscribe turns notifications off.
func (h WebPushHandle) Unsubscribe(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return h.c.push.Set(nil)
}

// Expired asks the nodes whether the push service has ended the subscription, which the browser may not know. They
// learn that from the first notification that fails. It needs Run.
func (h WebPushHandle) Expired(ctx context.Context) (bool, error) {
	state, err := h.Get(ctx)
	if err != nil || state.Endpoint == "" || state.Unavailable != nil {
		return false, err
	}
	if err := h.c.WaitOnline(ctx); err != nil {
		return false, err
	}
	return h.c.push.Expired(ctx)
}

// A WebPushLegend lets a service worker find the conversations of a push message, whose payload docs/internals/formats
// describes. It has no key that decrypts anything; see also [WebPushCard].
type WebPushLegend struct {
	Mailboxes []WebPushMailbox
	// TagKeys recognize the marks in the account's own mailbox, by conversation. That of a group marks a request to
	// rejoin it or, if the device has no mailbox for that group yet, its own admission.
	TagKeys map[string][]byte
}

// WebPushMailbox describes the mailbox that a payload names.
type WebPushMailbox struct {
	Scope   []byte
	Group   string // its conversation; "" for the account's own mailbox
	Fetched uint64 // marks up to this number are of messages that the device has
	Version string // changes whenever its card may
	Members []ident.AccountID

	peer ident.PeerKey
}

// Legend returns the current legend, which is empty while notifications are off.
func (h WebPushHandle) Legend(ctx context.Context) (WebPushLegend, error) {
	if err := ctx.Err(); err != nil {
		return WebPushLegend{}, err
	}
	found, err := h.c.push.Legend()
	legend := WebPushLegend{TagKeys: map[string][]byte{}}
	for _, m := range found.Mailboxes {
		legend.Mailboxes = append(legend.Mailboxes,
			WebPushMailbox{Scope: m.Scope.Short(), Group: m.Group, Fetched: uint64(m.Cursor), Version: m.Version,
				Members: m.Members, peer: m.Peer})
	}
	slices.SortFunc(legend.Mailboxes, func(a, b WebPushMailbox) int { return strings.Compare(a.Group, b.Group) })
	for id, key := range found.Senders {
		legend.TagKeys[id.String()] = key[:]
	}
	for conversation, id := range found.Groups {
		key := pushwire.JoinKey(id)
		legend.TagKeys[conversation.String()] = key[:]
	}
	return legend, err
}

// A WebPushStep is a part of a notification's way.
type WebPushStep string

// The steps, in order.
const (
	WebPushRegistration WebPushStep = "registration" // in the account's mailbox
	WebPushNode         WebPushStep = "push node"
	WebPushService      WebPushStep = "push service"
)

// WebPushError says at which step a test notification failed.
type WebPushError struct {
	Step    WebPushStep
	Expired bool // the browser must subscribe again
	Cause   error
}

func (e *WebPushError) Error() string { return fmt.Sprintf("%s: %v", e.Step, e.Cause) }

// Unwrap returns the cause.
func (e *WebPushError) Unwrap() error { return e.Cause }

// Test sends a test notification, and returns once the browser's push service has accepted it. It needs Run.
// Errors: *WebPushError.
func (h WebPushHandle) Test(ctx context.Context) error {
	state, err := h.Get(ctx)
	switch {
	case err != nil:
	case state.Unavailable != nil:
		err = state.Unavailable
	case state.Endpoint == "":
		err = fault.New(fault.NotFound, "", "notifications are off")
	default:
		err = h.c.WaitOnline(ctx)
	}
	var outcome pushwire.Outcome
	if err == nil {
		outcome, err = h.c.push.Test(ctx)
	}
	if err != nil {
		return &WebPushError{Step: WebPushRegistration, Cause: err}
	}
	host := ""
	if u, err := (&pushwire.Subscription{Endpoint: state.Endpoint}).URL(); err == nil {
		host = u.Host
	}
	return explainOutcome(outcome, host)
}

func explainOutcome(o pushwire.Outcome, host string) error {
	fail := func(step WebPushStep, cause *fault.Error) error {
		return &WebPushError{Step: step, Expired: o.Step() == pushwire.Expired, Cause: cause}
	}
	switch o.Step() {
	case pushwire.Accepted:
		return nil
	case pushwire.NoPushNode:
		return fail(WebPushNode, fault.New(fault.Unavailable, "", "none of the nodes that send notifications answers"))
	case pushwire.Off:
		return fail(WebPushNode, fault.New(fault.Denied, "", "the operator has turned notifications off with push.enabled").
			Because(reason.PushNotOffered))
	case pushwire.Unreadable:
		return fail(WebPushNode, fault.New(fault.Corrupt, "",
			"it cannot read the registration: turn notifications off and on again").Because(reason.PushRegistration))
	case pushwire.UnknownHost:
		return fail(WebPushNode, fault.New(fault.Denied, "",
			"it does not know the push service %s: ask the operator to add that to push.hosts", host).
			Because(reason.PushServiceUnknown, "host", host))
	case pushwire.Throttled:
		return fail(WebPushNode, fault.New(fault.Limited, "",
			"it has sent too many notifications: try again in a few minutes").Because(reason.TooOften))
	case pushwire.Unreachable:
		return fail(WebPushService, fault.New(fault.Unavailable, "",
			"the node cannot reach %s: the operator must allow outgoing HTTPS", host).
			Because(reason.PushServiceUnreachable, "host", host))
	case pushwire.Expired:
		return fail(WebPushService, fault.New(fault.NotFound, "", "the service at %s no longer knows the subscription", host).
			Because(reason.PushRegistration))
	case pushwire.Refused:
		return fail(WebPushService, fault.New(fault.Denied, "", "the service at %s refused it with status %d (%s)", host,
			o.Status(), http.StatusText(o.Status())).Because(reason.PushRefused, "host", host, "status", o.Status()))
	}
	return fail(WebPushNode, fault.New(fault.Corrupt, "", "its answer %d is unknown", o.Step()))
}
