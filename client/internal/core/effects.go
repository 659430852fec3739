package core

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
)

// Event is something that a transaction did, or that happened beside one, in the terms of the store. Packages
// tell events; package client makes events of them.
type Event struct {
	Seq          int64 // in the log of events; 0: it is not there
	Kind         EventKind
	At           time.Time
	Row          *store.Message // a message as it is after the change
	Link         *store.Link
	Device       *store.DeviceEvent
	History      *Transfer
	File         *FileProgress
	Contact      *ident.AccountID
	Group        *ident.GroupID
	Conversation string
	Text         string
	Cause        error
}

// EventKind says what an event is about. The kinds are those of the events that package client makes of them,
// and described there.
type EventKind string

const (
	EventMessage      EventKind = "message"
	EventState        EventKind = "state"
	EventUpdate       EventKind = "update"
	EventTyping       EventKind = "typing"
	EventLink         EventKind = "link"
	EventDevice       EventKind = "device"
	EventContact      EventKind = "contact"
	EventConversation EventKind = "conversation"
	EventAccount      EventKind = "account"
	EventHistory      EventKind = "history"
	EventFile         EventKind = "file"
	EventGroup        EventKind = "group"
	EventOnline       EventKind = "online"
	EventOffline      EventKind = "offline"
	EventNotice       EventKind = "notice"
	EventDisk         EventKind = "disk"
	EventCall         EventKind = "call"
)

// What an EventCall says in Text, besides the states of a call.
const (
	CallEnded = "ended:" // followed by the reason
	CallRoom  = "room"   // the participants of a group's call have changed
)

// What a EventUpdate says in Text; other updates say nothing.
const (
	UpdateEdit     = "edit"     // by Contact
	UpdateDeletion = "deletion" // of the message, or its timer ran out
	UpdateReaction = "reaction" // of Contact, put on or taken off
)

// Transfer is how far a history has come on its way between two devices of the account.
type Transfer struct {
	Device   ident.DeviceID // the other one
	Outgoing bool           // this device sends
	Messages int
	Total    int

	Files      int64 // bytes of files, which follow the messages
	FilesTotal int64
	FilesLeft  int // files that do not come along, as they would be too much

	Done   bool
	MadeAt time.Time
}

// FileProgress is how far a file has come on its way to the nodes or from them.
type FileProgress struct {
	Message  ident.MessageID // that has it
	Outgoing bool            // to the nodes
	Done     int64           // bytes
	Total    int64
}

// Effects gathers what one transaction did, for what comes after it is on disk.
type Effects struct {
	Now    time.Time // of the transaction, on the network's clock
	events []Event
	kicks  []ident.PeerKey
	after  []func()

	Receipts map[ident.AccountID][]ident.MessageID // messages whose senders are told that they were delivered
}

// Emit adds events, which are published after the transaction in this order. at is the batch's time.
func (fx *Effects) Emit(facts ...Event) {
	for _, f := range facts {
		f.At = fx.Now
		fx.events = append(fx.events, f)
	}
}

// Emitted reports whether the batch tells that a group changed.
func (fx *Effects) Emitted(group ident.GroupID) bool {
	return slices.ContainsFunc(fx.events, func(f Event) bool {
		return f.Kind == EventGroup &&
			*f.Group == group
	})
}

// Kick makes the outbox look for deliveries to these accounts or groups after the transaction.
func (fx *Effects) Kick(peers ...ident.Peer) {
	for _, p := range peers {
		if key := p.Key(); !slices.Contains(fx.kicks, key) {
			fx.kicks = append(fx.kicks, key)
		}
	}
}

// Delivered notes a message whose sender is told that it was delivered.
func (fx *Effects) Delivered(from ident.AccountID, id ident.MessageID) {
	if fx.Receipts == nil {
		fx.Receipts = map[ident.AccountID][]ident.MessageID{}
	}
	fx.Receipts[from] = append(fx.Receipts[from], id)
}

// Then runs f after the transaction, before its events are published.
func (fx *Effects) Then(f func()) { fx.after = append(fx.after, f) }
