package client

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
)

// EventKind is the type of an Event.
type EventKind string

const (
	// A message was received, or queued on any device of the account; see Event.Message.
	EventMessage EventKind = "message"
	EventState   EventKind = "state" // an own message changed state, or an attempt failed; Event.Receipt
	// A message changed. Event.Message is its new state. Event.Text is UpdateEdit or one of its siblings, or
	// "" for a change that need not be shown. Event.Contact is the author of a reaction or a vote.
	EventUpdate EventKind = "update"
	// Event.Contact is typing, or has stopped if Event.Text is "stopped".
	EventTyping  EventKind = "typing"
	EventLink    EventKind = "link"    // a device asks to be linked; Event.Link
	EventDevice  EventKind = "device"  // the device list changed; Event.Device
	EventContact EventKind = "contact" // a contact changed; Event.Contact
	// EventConversation reports that the state of Event.Conversation changed.
	EventConversation EventKind = "conversation"
	EventAccount      EventKind = "account" // a document changed, or a label of the "devices"; Event.Text names it
	// A history transfer progressed; see Event.History.
	EventHistory EventKind = "history"
	// An upload or download progressed; see Event.File.
	EventFile    EventKind = "file"
	EventGroup   EventKind = "group"   // the state of Event.Group changed
	EventOnline  EventKind = "online"  // the inbox subscription is live
	EventOffline EventKind = "offline" // the subscription ended; Event.Cause
	EventNotice  EventKind = "notice"  // a message to show to the user once: Event.Text, and maybe as Event.Cause
	// EventDisk reports that the local disk is full (Event.Cause is set) or has space again. Failed writes
	// are retried automatically.
	EventDisk EventKind = "disk"
	// EventMailbox reports that the account's mailbox is unavailable although the cluster answers (Event.Cause is set), or
	// is no longer known to be. It is independent of EventOnline. A change of leader causes none.
	EventMailbox EventKind = "mailbox"
	// EventCall reports a new state of this device's call with Event.Contact or Event.Group. Event.Text is
	// the state, CallEnded with the reason, or CallRoom.
	EventCall EventKind = "call"
	// EventGap reports that the log dropped events before a Consumer read them; Event.Text names them.
	EventGap EventKind = store.EventGap
)

// Values of Event.Text in an EventUpdate.
const (
	UpdateEdit     = core.UpdateEdit
	UpdateDeletion = core.UpdateDeletion // also when its timer expired
	UpdateReaction = core.UpdateReaction // added or removed; see Message.Reactions
	UpdateVote     = core.UpdateVote     // cast, changed or withdrawn; see Message.Poll. Closing is an UpdateEdit.
)

// Values of Event.Text in an EventCall, besides the states.
const (
	CallEnded = core.CallEnded // followed by the call.Reason
	CallRoom  = core.CallRoom  // someone has joined or left the call of Event.Group; see Client.GroupCalls
)

// Event reports a change after it has been stored.
type Event struct {
	Seq     int64 // position in the log, for Consumer.Ack; 0: not logged
	Kind    EventKind
	At      time.Time
	Message *Message
	Receipt *Receipt
	Link    *PendingLink
	Device  *DeviceEvent
	Contact *ident.AccountID
	History *HistoryTransfer
	File    *FileTransfer
	Group   *ident.GroupID
	Cause   error
	Text    string

	Conversation string
}

// render converts internal events to Events. publish sends them to the subscribers.
func (c *Client) render(tx *store.Tx, facts []core.Event) (publish func()) {
	events, came := make([]Event, len(facts)), 0
	for i, f := range facts {
		events[i] = c.event(tx, f)
		if f.Kind == core.EventMessage {
			came++
		}
		if f.Kind == core.EventGroup || f.Kind == core.EventContact || f.Kind == core.EventDevice {
			c.calls.Recheck()
		}
		switch f.Kind {
		case core.EventMessage, core.EventUpdate, core.EventContact, core.EventConversation, core.EventHistory:
			c.files.WakeQueue()
		case core.EventAccount:
			c.backups.Wake()
		}
	}
	if came > 0 {
		c.lastMessage.Store(int64(c.core.NowMS()))
		c.unindexed.Fire()
	}
	return func() { c.bus.publish(events...) }
}

func (c *Client) event(tx *store.Tx, f core.Event) Event {
	e := Event{Seq: f.Seq, Kind: EventKind(f.Kind), At: f.At, Contact: f.Contact, Group: f.Group,
		Cause: f.Cause, Text: f.Text,
		Conversation: f.Conversation}
	switch {
	case f.Reason != nil:
		e.Cause = &fault.Error{Kind: fault.Unavailable, Detail: f.Text, Reason: f.Reason}
	case f.Row != nil && f.Kind == core.EventState:
		r := c.receiptOf(tx, *f.Row)
		e.Receipt = &r
	case f.Row != nil:
		m := c.message(tx, *f.Row)
		e.Message = &m
		if f.Kind == core.EventNotice {
			e.Text = m.Text
		}
	case f.Link != nil:
		l := pendingLink(*f.Link)
		e.Link = &l
	case f.History != nil:
		h := HistoryTransfer(*f.History)
		e.History = &h
	case f.File != nil:
		t := FileTransfer(*f.File)
		e.File = &t
	case f.Device != nil:
		d := deviceEvent(*f.Device)
		e.Device = &d
	}
	return e
}

// maxBehind is how many events are queued for a subscriber before further ones are dropped.
const maxBehind = 65_536

// bus delivers events to subscribers. Publishing never blocks.
type bus struct {
	mu     sync.Mutex
	subs   map[*Subscription]struct{}
	closed bool
}

// Subscription delivers events in the order in which the changes were stored, from the moment it was made.
type Subscription struct {
	bus    *bus
	wake   chan struct{}
	queue  []Event
	behind bool
	closed bool
}

// Events starts a subscription, which the caller must close.
func (c *Client) Events() *Subscription {
	s := &Subscription{bus: &c.bus, wake: make(chan struct{}, 1)}
	c.bus.mu.Lock()
	defer c.bus.mu.Unlock()
	if c.bus.subs == nil {
		c.bus.subs = map[*Subscription]struct{}{}
	}
	c.bus.subs[s] = struct{}{}
	s.closed = c.bus.closed
	return s
}

func (b *bus) publish(events ...Event) {
	if len(events) == 0 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for s := range b.subs {
		if len(s.queue)+len(events) > maxBehind {
			s.behind = true
			continue
		}
		s.queue = append(s.queue, events...)
		s.signal()
	}
}

func (b *bus) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
	for s := range b.subs {
		s.closed = true
		s.signal()
	}
}

func (s *Subscription) signal() {
	notify.Wake(s.wake)
}

// Next returns the next event. Errors: ctx's, NotFound after the subscription or the client is closed,
// Limited if events were dropped because too many were waiting (read the current state again).
func (s *Subscription) Next(ctx context.Context) (Event, error) {
	for {
		e, ok, err := s.dequeue()
		if ok || err != nil {
			return e, err
		}
		select {
		case <-s.wake:
		case <-ctx.Done():
			return Event{}, ctx.Err()
		}
	}
}

// nextOf waits for an event for which isNews is true, or until changed is closed.
func (s *Subscription) nextOf(ctx context.Context, isNews func(Event) bool, changed <-chan struct{}) error {
	for {
		e, ok, err := s.dequeue()
		switch {
		case errors.Is(err, fault.Limited):
			return nil // events were dropped: the caller rereads the store
		case err != nil:
			return err
		case ok && isNews(e):
			return nil
		case ok:
			continue
		}
		select {
		case <-s.wake:
		case <-changed:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (s *Subscription) dequeue() (Event, bool, error) {
	s.bus.mu.Lock()
	defer s.bus.mu.Unlock()
	if len(s.queue) > 0 {
		e := s.queue[0]
		s.queue[0] = Event{}
		s.queue = s.queue[1:]
		return e, true, nil
	}
	if s.behind {
		s.behind = false
		return Event{}, false, fault.New(fault.Limited, "next event", "events were dropped because the "+
			"subscriber was too slow: read the current state again")
	}
	if s.closed {
		return Event{}, false, fault.New(fault.NotFound, "next event", "the subscription is closed")
	}
	return Event{}, false, nil
}

// Close ends the subscription.
func (s *Subscription) Close() {
	s.bus.mu.Lock()
	defer s.bus.mu.Unlock()
	delete(s.bus.subs, s)
	s.closed = true
	s.signal()
}
