package core

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

// Event describes a change or an occurrence in terms of the store. Internal packages emit Events; package
// client converts them to its public events.
type Event struct {
	Seq          int64 // position in the event log; 0: not logged
	Kind         EventKind
	At           time.Time
	Row          *store.Message // the message after the change
	Link         *store.Link
	Device       *store.DeviceEvent
	History      *Transfer
	File         *FileProgress
	Contact      *ident.AccountID
	Group        *ident.GroupID
	Conversation string
	Text         string
	Cause        error
	Reason       *reason.Reason // of an EventNotice without a Row; it is not logged
}

// EventKind is the type of an event. The kinds match the events of package client and are documented there.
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
	EventMailbox      EventKind = "mailbox"
	EventCall         EventKind = "call"
)

// Values of Text in an EventCall, besides the call states.
const (
	CallEnded = "ended:" // followed by the reason
	CallRoom  = "room"   // the participants of a group's call have changed
)

// Values of Text in an EventUpdate. Other updates leave it empty.
const (
	UpdateEdit     = "edit"     // by Contact
	UpdateDeletion = "deletion" // the message was deleted or has expired
	UpdateReaction = "reaction" // added or removed by Contact
	UpdateVote     = "vote"     // cast, changed or withdrawn by Contact
)

// Transfer is the progress of a history transfer between two devices of the account.
type Transfer struct {
	Device   ident.DeviceID // the other one
	Outgoing bool           // this device sends
	Messages int
	Total    int

	Files      int64 // bytes of files, which follow the messages
	FilesTotal int64
	FilesLeft  int // files omitted because of the size limit

	Done   bool
	MadeAt time.Time
	Backup bool // it comes from the history backup, not from Device
}

// FileProgress is the progress of an upload or download.
type FileProgress struct {
	Message  ident.MessageID // the message that the file is attached to
	Outgoing bool            // an upload
	Done     int64           // bytes
	Total    int64
}

// Effects collects the events, wake-ups and callbacks of a transaction, which are released after it commits.
type Effects struct {
	Now    time.Time // of the transaction, on the network's clock
	events []Event
	kicks  []ident.PeerKey
	after  []func()

	Receipts map[ident.AccountID][]ident.MessageID // messages that need a delivery receipt, by sender
}

// Emit adds events, stamped with fx.Now. They are published in order after the transaction.
func (fx *Effects) Emit(facts ...Event) {
	for _, f := range facts {
		f.At = fx.Now
		fx.events = append(fx.events, f)
	}
}

// Emitted reports whether fx already holds an EventGroup for group.
func (fx *Effects) Emitted(group ident.GroupID) bool {
	return slices.ContainsFunc(fx.events, func(f Event) bool {
		return f.Kind == EventGroup &&
			*f.Group == group
	})
}

// EmittedFor reports whether fx already holds an EventConversation for conversation.
func (fx *Effects) EmittedFor(conversation string) bool {
	return slices.ContainsFunc(fx.events, func(f Event) bool {
		return f.Kind == EventConversation && f.Conversation == conversation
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

// Delivered records that a message needs a delivery receipt.
func (fx *Effects) Delivered(from ident.AccountID, id ident.MessageID) {
	if fx.Receipts == nil {
		fx.Receipts = map[ident.AccountID][]ident.MessageID{}
	}
	fx.Receipts[from] = append(fx.Receipts[from], id)
}

// Then runs f after the transaction, once its events are published. Other transactions may have run by then.
func (fx *Effects) Then(f func()) { fx.after = append(fx.after, f) }
