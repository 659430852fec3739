package sessionapi

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
)

// Logged holds the fields that every event of the log has.
type Logged struct {
	Seq int64  `json:"seq" jsonschema:"position in the log, for events.ack"`
	At  Millis `json:"at" jsonschema:"when this device logged it, in Unix milliseconds"`
}

// OtherEvent is an event that is not about a message. EventKinds says which fields each kind uses.
type OtherEvent struct {
	Logged
	Change       string `json:"change,omitempty"`
	Reason       string `json:"reason,omitempty"`
	AccountID    string `json:"account_id,omitempty"`
	GroupID      string `json:"group_id,omitempty"`
	Conversation string `json:"conversation,omitempty" jsonschema:"account ID or group ID"`
	DeviceID     string `json:"device_id,omitempty"`
	By           string `json:"by,omitempty" jsonschema:"ID of the device that made the change"`
	Code         string `json:"code,omitempty" jsonschema:"compare it with the new device's screen"`
	Label        string `json:"label,omitempty"`
	Text         string `json:"text,omitempty" jsonschema:"for people; the wording can change"`
}

// An EventKind describes one kind of event in the log.
type EventKind struct {
	Name, About string
	Document    any      // a zero value of its type
	Fields      []string // those of the type that it uses, besides seq and at; nil: all
}

// EventKinds lists every kind that EventOf returns for an event of the log.
var EventKinds = []EventKind{
	{"message", "A message arrived, or one of the account's devices queued one (it has the field state), or " +
		"there was a call or a change in a group (it has the field notice).", MessageEvent{}, nil},
	{"message.changed", "A message was edited, deleted or expired, or its reactions or votes changed. The fields show " +
		"its current state.", ChangeEvent{}, nil},
	{"message.sent", "One of the account's messages reached a new status.", SentEvent{}, nil},
	{"conversation.changed", "A conversation's state changed, such as its pin, timer or draft.", OtherEvent{},
		[]string{"conversation"}},
	{"contact.changed", "A contact changed. The field change is verified, recovered or contested, or absent.",
		OtherEvent{}, []string{"account_id", "change"}},
	{"group.changed", "A group changed; group.show returns its state.", OtherEvent{}, []string{"group_id"}},
	{"account.changed", "The account's profile or settings changed. The field change names the document.",
		OtherEvent{}, []string{"change"}},
	{"device.changed", "The device list changed. The field change is linked, revoked, recovered or contested.",
		OtherEvent{}, []string{"device_id", "change", "by"}},
	{"device.pending", "A device with the recovery phrase asks to be linked. Tokens need scope admin to see it.",
		OtherEvent{}, []string{"device_id", "code", "label"}},
	{"call.changed", "This device's call has a new state. The field change is ringing, calling, " +
		"connecting, active, reconnecting, or ended with a reason; room if a group's call has changed; " +
		"or room_rings if it begins to ring.",
		OtherEvent{}, []string{"change", "reason", "account_id", "group_id"}},
	{"notice", "Something that the user should be told, such as that the mailbox is nearly full.", OtherEvent{},
		[]string{"text", "account_id", "group_id", "conversation"}},
	{"events.gap", "Events were dropped from the log before this consumer read them.", OtherEvent{},
		[]string{"text"}},
}

// MessageEvent is a message that was received, or sent by a device of the account; kind message.
type MessageEvent struct {
	Logged
	Message
}

// ChangeEvent is an edit, deletion, reaction or vote; kind message.changed.
type ChangeEvent struct {
	Logged
	MessageChange
}

// SentEvent is a change in the delivery status of an own message; kind message.sent.
type SentEvent struct {
	Logged
	Sent
}

// EventOf returns the document for an event of the log, and its kind.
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
	case client.EventCall:
		d.Change, d.Reason, _ = strings.Cut(e.Text, ":")
	default:
		d.Change = e.Text
	}
	return string(e.Kind) + ".changed", d
}

// Events are events of the log, each with its kind in front; kind events.
type Events struct {
	Events []json.RawMessage `json:"events"`
}

// Consumers are the named readers of the log of events; kind events.list.
type Consumers struct {
	Consumers []Consumer `json:"consumers"`
}

// Consumer is the position of a named reader of the log; kind events.consumer.
type Consumer struct {
	Name    string `json:"name"`
	Seq     int64  `json:"seq"`    // the last event that it acknowledged
	Behind  int64  `json:"behind"` // events after that one
	AckedAt Millis `json:"acked_at"`

	Failing []Attempt `json:"failing,omitempty" jsonschema:"the events that it is retrying"`
}

// Attempt is a consumer's latest failure to handle an event that it will try again.
type Attempt struct {
	Consumer string `json:"consumer"`
	Seq      int64  `json:"seq"`
	Attempt  int    `json:"attempt"`
	At       Millis `json:"at"`
	Cause    string `json:"cause"`
}

// ConsumerOf returns the document for a consumer.
func ConsumerOf(s client.ConsumerStatus) Consumer {
	doc := Consumer{Name: s.Name, Seq: s.Seq, Behind: s.Behind, AckedAt: Millis(s.AckedAt)}
	for _, a := range s.Failing {
		doc.Failing = append(doc.Failing, Attempt{Consumer: s.Name, Seq: a.Seq, Attempt: a.Number, At: Millis(a.At), Cause: a.Cause})
	}
	return doc
}

// Asides lists the events that a consumer could not handle; kind events.aside.
type Asides struct {
	Events []AsideEvent `json:"events"`
}

// AsideEvent is an event that was set aside, and why.
type AsideEvent struct {
	Seq   int64           `json:"seq"`
	At    Millis          `json:"at"`
	Cause string          `json:"cause"`
	Event json.RawMessage `json:"event,omitempty"` // absent if its message is gone
}

// Received holds the fields of an event that tell a bot whether to answer it, and where.
type Received struct {
	Kind         string  `json:"kind"`
	Seq          int64   `json:"seq"`
	ID           string  `json:"id"`
	From         string  `json:"from"`
	Conversation string  `json:"conversation"`
	To           string  `json:"to"`    // conversation of a delivery status
	State        *string `json:"state"` // of our own messages
	Request      bool    `json:"request"`
	Deleted      bool    `json:"deleted"`
	Automatic    bool    `json:"automatic"`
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

// EventsOf returns the document for a page of events.
func EventsOf(events []client.Event) Events {
	return Events{Events: convertAll(events, encodeEvent)}
}

func encodeEvent(e client.Event) json.RawMessage {
	kind, doc := EventOf(e)
	b, err := json.Marshal(doc)
	if err != nil {
		panic(err) // event documents hold only strings, numbers and times
	}
	return append(fmt.Appendf(nil, `{"kind":%q,`, kind), b[1:]...)
}

// AsidesOf returns the document for events that were set aside.
func AsidesOf(all []client.Aside) Asides {
	return Asides{Events: convertAll(all, func(a client.Aside) AsideEvent {
		d := AsideEvent{Seq: a.Seq, At: Millis(a.At), Cause: a.Cause}
		if a.Event != nil {
			d.Event = encodeEvent(*a.Event)
		}
		return d
	})}
}
