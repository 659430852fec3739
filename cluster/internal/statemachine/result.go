package statemachine

import (
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// Result is the outcome of one command.
type Result struct {
	Response *envelope.Response // Request: the answer; never nil for one
	Events   []Event            // what subscribers learn, in order
	Expired  int                // Expire, Tidy: how many rows went
	More     bool               // Expire, Tidy: Max stopped it, more is due
	Moved    bool               // which slots the swarm has, or how far a move of slots is, may have changed
	Err      *fault.Error       // the command is malformed, or this replica's storage is broken (Corrupt)
}

// EventKind says what happened to a mailbox.
type EventKind uint8

const (
	Stored           EventKind = 1 // Envelope came in
	AuthorityChanged EventKind = 2 // subscriptions made under another key end with END(authority)
	Dropped          EventKind = 3 // the mailbox is gone
)

// Event is a change that subscribers of a mailbox learn of.
type Event struct {
	Kind      EventKind
	Mailbox   ident.MailboxID
	Envelope  envelope.Envelope // Stored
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
	Head      envelope.Seq // last sequence number given
	CertsHead envelope.Seq // sequence number of the newest certificate; 0: none
}
