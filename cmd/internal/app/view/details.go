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
