package sessionapi

import (
	"encoding/json"
	"fmt"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
)

// Logged is what every event of the log has in front of its own fields.
type Logged struct {
	Seq int64  `json:"seq"` // for events.ack
	At  Millis `json:"at"`
}

// MessageEvent is a message that came, or that a device of the account has sent; kind message.
type MessageEvent struct {
	Logged
	Message
}

// ChangeEvent is what was done to a message; kind message.changed.
type ChangeEvent struct {
	Logged
	MessageChange
}

// SentEvent is a message of ours that came further; kind message.sent.
type SentEvent struct {
	Logged
	Sent
}

// OtherEvent is anything else that happened: device.pending (a device asks to be linked), device.changed,
// contact.changed, group.changed, conversation.changed, account.changed, notice, and events.gap, which stands
// for events that were cut from the log before they were read.
type OtherEvent struct {
	Logged
	Change       string `json:"change,omitempty"` // linked, revoked, recovered, contested, verified
	AccountID    string `json:"account_id,omitempty"`
	GroupID      string `json:"group_id,omitempty"`
	Conversation string `json:"conversation,omitempty"`
	DeviceID     string `json:"device_id,omitempty"`
	By           string `json:"by,omitempty"`
	Code         string `json:"code,omitempty"` // of a device that asks to be linked
	Label        string `json:"label,omitempty"`
	Text         string `json:"text,omitempty"`
}

// EventOf is the document of an event of the log, and its kind.
func EventOf(e client.Event) (kind string, doc any) {
	head := Logged{Seq: e.Seq, At: Millis(e.At)}
	d := OtherEvent{Logged: head, Conversation: e.Conversation}
	if e.Contact != nil {
		d.AccountID = e.Contact.String()
	}
	if e.Group != nil {
		d.GroupID = e.Group.String()
	}
	switch e.Kind {
	case client.EventState:
		return "message.sent", SentEvent{head, SentOf(*e.Receipt)}
	case client.EventUpdate:
		return "message.changed", ChangeEvent{head, MessageChangeOf(e)}
	case client.EventMessage:
		return "message", MessageEvent{head, MessageOf(*e.Message)}
	case client.EventNotice:
		if e.Message != nil {
			return "message", MessageEvent{head, MessageOf(*e.Message)}
		}
		d.Text = e.Text
		return "notice", d
	case client.EventGap:
		d.Text = e.Text
		return "events.gap", d
	case client.EventLink:
		d.DeviceID, d.Code, d.Label = e.Link.ID.String(), e.Link.Code, e.Link.Label
		return "device.pending", d
	case client.EventDevice:
		d.DeviceID, d.Change = e.Device.Device.String(), e.Device.Kind
		if e.Device.By != nil {
			d.By = e.Device.By.String()
		}
	default:
		d.Change = e.Text
	}
	return string(e.Kind) + ".changed", d
}

// Events are events of the log, each with its kind in front; kind events.
type Events struct {
	Events []json.RawMessage `json:"events"`
}

// EventsOf is the document of several events. Errors are those of encoding them.
func EventsOf(events []client.Event) (Events, error) {
	d := Events{Events: []json.RawMessage{}}
	for _, e := range events {
		kind, doc := EventOf(e)
		b, err := json.Marshal(doc)
		if err != nil {
			return d, err
		}
		d.Events = append(d.Events, append(fmt.Appendf(nil, `{"kind":%q,`, kind), b[1:]...))
	}
	return d, nil
}

// Consumers are the named readers of the log of events; kind events.list.
type Consumers struct {
	Consumers []Consumer `json:"consumers"`
}

// Consumer is how far a named reader of the log has come; kind events.consumer.
type Consumer struct {
	Name    string `json:"name"`
	Seq     int64  `json:"seq"`    // the last event that it acknowledged
	Behind  int64  `json:"behind"` // events since
	AckedAt Millis `json:"acked_at"`
}

// ConsumerOf is the document of a consumer.
func ConsumerOf(s client.ConsumerStatus) Consumer {
	return Consumer{Name: s.Name, Seq: s.Seq, Behind: s.Behind, AckedAt: Millis(s.AckedAt)}
}

// Asides are events that a consumer could not deal with; kind events.aside.
type Asides struct {
	Events []AsideEvent `json:"events"`
}

// AsideEvent is an event that was set aside, and why.
type AsideEvent struct {
	Seq   int64           `json:"seq"`
	At    Millis          `json:"at"`
	Cause string          `json:"cause"`
	Event json.RawMessage `json:"event,omitempty"` // missing: what it told of is gone
}

// AsidesOf is the document of events that were set aside. Errors are those of encoding them.
func AsidesOf(all []client.Aside) (Asides, error) {
	d := Asides{Events: []AsideEvent{}}
	for _, a := range all {
		one := AsideEvent{Seq: a.Seq, At: Millis(a.At), Cause: a.Cause}
		if a.Event != nil {
			events, err := EventsOf([]client.Event{*a.Event})
			if err != nil {
				return d, err
			}
			one.Event = events.Events[0]
		}
		d.Events = append(d.Events, one)
	}
	return d, nil
}

// Received is what a bot must know of an event: whether it is a message for it, and where to answer.
type Received struct {
	Kind         string  `json:"kind"`
	Seq          int64   `json:"seq"`
	ID           string  `json:"id"`
	From         string  `json:"from"`
	Conversation string  `json:"conversation"`
	To           string  `json:"to"`    // of how far a message came: its conversation
	State        *string `json:"state"` // of our own messages
	Request      bool    `json:"request"`
	Deleted      bool    `json:"deleted"`
	Notice       *Notice `json:"notice"`
}

// Ref returns the message of an event of kind message. Errors: Invalid (the event has none).
func (r Received) Ref() (client.Ref, error) {
	id, err := ident.ParseMessageID(r.ID)
	if err != nil {
		return client.Ref{}, err
	}
	author, err := ident.ParseAccountID(r.From)
	return client.Ref{Author: author, ID: id}, err
}
