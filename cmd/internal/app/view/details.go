package view

import (
	"fmt"
	"io"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/ident"
)

// WriteDetails prints a message's IDs and times. r is its receipt, or zero for an incoming message.
func WriteDetails(w io.Writer, m client.Message, r client.Receipt, zone *time.Location) {
	row := func(what, value string) { fmt.Fprintf(w, "%-13s %s\n", what, render.Printable(value)) }
	at := func(what string, when time.Time) {
		if !when.IsZero() {
			row(what, when.In(zone).Format(time.RFC3339))
		}
	}
	row("ID", m.ID.String())
	row("conversation", m.Conversation)
	row("from", m.From.String())
	if m.PassedOnBy != nil {
		row("passed on by", m.PassedOnBy.String())
	}
	at("sent", m.SentAt)
	if !m.Mine {
		at("came", m.ReceivedAt)
	}
	at("stored", r.Stored)
	at("delivered", r.Delivered)
	at("read", r.Read)
	at("disappears", m.ExpiresAt)
	if r.Replicas > 0 {
		row("replicas", fmt.Sprint(r.Replicas))
	}
	if r.Path != (ident.Path{}) {
		row("path", arrowPath(r.Path))
	}
	if r.Cause != nil {
		row("cause", r.Cause.Error())
	}
}

// WriteReaders prints the readers of a message in a group, in the form of WriteDetails. names has their names.
func WriteReaders(w io.Writer, r *client.Readers, names map[ident.AccountID]string, zone *time.Location) {
	if r == nil {
		return
	}
	for _, reader := range r.Read {
		fmt.Fprintf(w, "%-13s %s at %s\n", "read by", names[reader.Account], reader.At.In(zone).Format(time.RFC3339))
	}
	if r.Unread > 0 {
		fmt.Fprintf(w, "%-13s %s, unless they have receipts off\n", "not read by", render.Count(r.Unread, "member"))
	}
	if r.Unknown > 0 {
		fmt.Fprintf(w, "%-13s %s: only those who have you as a contact send receipts\n", "unknown for", render.Count(r.Unknown, "member"))
	}
}
