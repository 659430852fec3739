package statemachine

import (
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/pushwire"
)

// Result is the outcome of one command.
type Result struct {
	Response *envelope.Response // Request: the response, never nil
	Events   []Event            // notifications for subscribers, in order
	Expired  int                // Expire, ExpireFiles, Tidy: number of rows removed
	More     bool               // Expire, Tidy: stopped at Max with rows remaining
	Moved    bool               // the swarm's slots or the progress of a move may have changed
	Err      *fault.Error       // the command is malformed or refused, or this replica's storage is broken (Corrupt)
}

// EventKind says what happened to a mailbox.
type EventKind uint8

const (
	Stored           EventKind = 1 // Envelope was stored
	AuthorityChanged EventKind = 2 // subscriptions made under another key end with END(authority)
	Dropped          EventKind = 3 // the mailbox is gone
)

// Event is a change that is reported to the subscribers of a mailbox.
type Event struct {
	Kind      EventKind
	Mailbox   ident.MailboxID
	Envelope  envelope.Envelope // Stored
	Signal    *pushwire.Signal  // Stored: not nil if registered devices are to be notified
	Authority [32]byte          // AuthorityChanged: the new key
}

// Page is the result of ReadAfter.
type Page struct {
	Envelopes []envelope.Envelope
	Seq       envelope.Seq // last sequence number looked at: the next cursor
	More      bool         // there is more after Seq
}

// Mailbox summarizes a mailbox on one replica.
type Mailbox struct {
	Authority [32]byte
	Head      envelope.Seq // last sequence number assigned
	CertsHead envelope.Seq // sequence number of the newest certificate; 0: none
}
