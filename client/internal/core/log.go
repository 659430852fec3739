package core

import (
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// durable reports whether an event belongs in the event log. Transient events, such as file progress, go only
// to current subscribers.
func (f *Event) durable() bool {
	switch f.Kind {
	case EventTyping, EventHistory, EventFile, EventOnline, EventOffline, EventDisk, EventMailbox:
		return false
	case EventUpdate:
		return f.Text != ""
	case EventState:
		return f.Row.State != store.StateQueued // an attempt failed and will be retried
	}
	return true
}

// logEvents appends a transaction's durable events to the event log and reports whether there were any.
func logEvents(tx *store.Tx, fx *Effects) (logged bool) {
	for i := range fx.events {
		f := &fx.events[i]
		if !f.durable() {
			continue
		}
		e := store.Event{At: unixms.Of(f.At), Kind: string(f.Kind), Text: f.Text}
		switch {
		case f.Contact != nil:
			e.Peer = *f.Contact
		case f.Group != nil:
			e.Peer = *f.Group
		case f.Row == nil && f.Conversation != "":
			e.Peer, _ = ident.ParsePeer(f.Conversation)
		case f.Link != nil:
			e.Device = &f.Link.Device
		case f.Device != nil:
			e.Device, e.By, e.Text = &f.Device.Device, f.Device.By, f.Device.Kind
		}
		if f.Row != nil {
			e.Message, e.State = f.Row.Seq, f.Row.State
		}
		tx.AddEvent(&e)
		f.Seq, logged = e.Seq, true
	}
	return logged
}

// LoadEvent rebuilds an Event from the event log. ok is false if its subject no longer exists.
func LoadEvent(tx *store.Tx, e store.Event) (f Event, ok bool) {
	f = Event{Seq: e.Seq, Kind: EventKind(e.Kind), At: e.At.Time(), Text: e.Text}
	if e.Message != 0 {
		m, ok := tx.MessageAt(e.Message)
		if !ok {
			return f, false
		}
		f.Row = &m
		if f.Kind == EventState {
			m.State = e.State
		}
		if f.Kind == EventNotice {
			f.Conversation = m.Conversation
		}
	}
	switch id := e.Peer.(type) {
	case ident.AccountID:
		f.Contact = &id
	case ident.GroupID:
		f.Group = &id
	}
	switch f.Kind {
	case EventConversation:
		f.Conversation, f.Contact, f.Group = e.Peer.String(), nil, nil
	case EventDevice:
		f.Device, f.Text = &store.DeviceEvent{Kind: e.Text, Device: *e.Device, At: e.At, By: e.By}, ""
	case EventLink:
		for _, l := range tx.Links() {
			if l.Device == *e.Device {
				f.Link = &l
			}
		}
		return f, f.Link != nil
	}
	return f, true
}
