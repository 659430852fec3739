package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
	"github.com/starling-swarm/starling/internal/ident"
)

// now returns the current time in the user's time zone.
func (a *app) now() time.Time { return a.Now().In(a.zone) }

func (a *app) writeMessage(w io.Writer, st render.Style, m client.Message) {
	if m.Notice != nil {
		a.groups.Forget() // names may have changed
	}
	a.tryWriting(w, st, m, func() {
		view.WriteMessage(w, st, m, a.placeOf(m), a.now())
		view.WriteAttachments(w, st, m, a.now(), a.drawPreviews(m))
		view.WritePoll(w, st, m, a.namesIn(&m))
		view.WriteReactions(w, st, m, a.namesIn(&m))
	})
}

// tryWriting calls write, which prints m or a change of it. If that fails, it prints a placeholder.
func (a *app) tryWriting(w io.Writer, st render.Style, m client.Message, write func()) {
	if !a.Failures().Try("print message "+m.ID.Short(), write) {
		view.WriteMessage(w, st, m.Placeholder(), view.Place{}, a.now())
	}
}

func (a *app) writeChange(w io.Writer, st render.Style, e client.Event) {
	a.tryWriting(w, st, *e.Message, func() { view.WriteChange(w, st, e, a.placeOf(*e.Message), a.namesIn(e.Message), a.now()) })
}

func (a *app) writeMessages(w io.Writer, st render.Style, all []client.Message) {
	for _, m := range all {
		a.writeMessage(w, st, m)
	}
}

// printMessage prints one message of a stream.
func (a *app) printMessage(m client.Message) error {
	return a.Answer("message", sessionapi.MessageOf(m),
		func(w io.Writer, st render.Style) { a.writeMessage(w, st, m) })
}

// printChange prints an edit, a deletion or a reaction.
func (a *app) printChange(e client.Event) error {
	return a.Answer("message.changed", sessionapi.MessageChangeOf(e), func(w io.Writer, st render.Style) {
		a.writeChange(w, st, e)
	})
}

// writeEvent prints an event of the log. It prints nothing for events that only programs need.
func (a *app) writeEvent(w io.Writer, st render.Style, e client.Event) {
	switch {
	case e.Kind == client.EventUpdate:
		a.writeChange(w, st, e)
	case e.Message != nil:
		a.writeMessage(w, st, *e.Message)
	default:
		text := e.Text
		if e.Kind != client.EventGap {
			text = (&view.Alerts{Self: a.Self(), Zone: a.zone}).Text(context.Background(), a.Client, e)
		}
		if text != "" {
			fmt.Fprintln(w, render.Clock(e.At, a.now()), st.Dim(render.PrintableText(text)))
		}
	}
}

// namesIn returns the names that are printed with the reactions and votes of m.
func (a *app) namesIn(m *client.Message) func(ident.AccountID) string {
	return func(id ident.AccountID) string {
		if a.Client == nil || a.Client.Account().ID == id {
			return "me"
		}
		peer, _ := ident.ParsePeer(m.Conversation) // nil stands for a direct one
		return refs.NamesInNotices(context.Background(), a.Client, peer)(id)
	}
}

func (a *app) peerLabel(id ident.Peer) string {
	return refs.PeerLabel(context.Background(), a.Client, id)
}

// placeOf returns the context in which a message is printed.
func (a *app) placeOf(m client.Message) (p view.Place) {
	if a.Client == nil {
		return p
	}
	if id, err := ident.ParseGroupID(m.Conversation); err == nil {
		p = a.groups.Of(context.Background(), a.Client, id)
		p.Hidden = a.oneConversation
	}
	return p
}
