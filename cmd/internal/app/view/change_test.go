package view

import (
	"bytes"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/ident"
)

func TestChangesAreLinesOfTheProgram(t *testing.T) {
	bob, me := ident.AccountID{5, 1}, ident.AccountID{5, 2}
	called := func(id ident.AccountID) string {
		if id == me {
			return "me"
		}
		return "Bob\x1b"
	}
	at := time.Date(2030, 1, 2, 15, 4, 5, 0, time.Local)
	m := client.Message{From: bob, Text: "one\n15:05:00 two", Reactions: []client.Reaction{
		{Emoji: "👍", From: me}, {Emoji: "🎉", From: bob}, {Emoji: "👍", From: bob}}}
	for change, want := range map[string]string{
		client.UpdateEdit:     "15:04:05 · “Bob�” edited #00000000: one\n    15:05:00 two\n",
		client.UpdateReaction: "15:04:05 · reactions to #00000000: 👍 me, “Bob�”  🎉 “Bob�”\n",
		client.UpdateDeletion: "15:04:05 · deleted: “Bob�” #00000000\n",
	} {
		var out bytes.Buffer
		e := client.Event{At: at, Message: &m, Text: change}
		WriteChange(&out, render.Style{}, e, Place{}, called, at)
		if out.String() != want {
			t.Errorf("%s: got %q, want %q", change, out.String(), want)
		}
	}
	var out bytes.Buffer
	WriteReactions(&out, render.Style{}, m, called)
	if out.String() != "  · 👍 me, “Bob�”  🎉 “Bob�”\n" {
		t.Errorf("reactions: got %q", out.String())
	}
}
