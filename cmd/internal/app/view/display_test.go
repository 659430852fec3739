package view

import (
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestAnyTextIsPrintedAsText(t *testing.T) {
	now, bob := time.Unix(1e9, 0), refs.Named{ID: ident.AccountID{5, 2}}
	bob.Name = "Bob Smith"
	for i, text := range testenv.Texts(t, 1000) {
		m := client.Message{FromName: text, Text: text, SentAt: now, Mentions: []ident.AccountID{bob.ID},
			Link: &client.Link{Title: text}, Attachments: []client.Attachment{{Name: text}},
			Reactions: []client.Reaction{{Emoji: text}}}
		called := func(ident.AccountID) string { return text }
		var out strings.Builder
		WriteMessage(&out, render.Style{}, m, Place{}, now)
		if _, rest, _ := strings.Cut(out.String(), "\n"); strings.Count("\n"+rest, "\n    ") != strings.Count(rest, "\n") {
			t.Errorf("%q: got %q, want every further line indented", text, out.String())
		}
		WriteAttachments(&out, render.Style{}, m, time.Time{}, nil)
		WriteReactions(&out, render.Style{}, m, called)
		WriteAttachmentTable(&out, []client.Message{m}, now)
		WriteConversations(&out, []client.Conversation{{ID: bob.ID.String(), Name: text, LastText: text}}, now)
		for _, change := range []string{client.UpdateEdit, client.UpdateDeletion, client.UpdateReaction} {
			WriteChange(&out, render.Style{}, client.Event{Text: change, Message: &m}, Place{}, called, now)
		}
		out.WriteString(render.Fold(render.PrintableText(text), 1+i%30, i%40, "    "))
		if strings.ContainsAny(out.String(), "\x1b\x00\a\r\u009b\u202e") {
			t.Errorf("%q: got control characters in %q", text, out.String())
		}
		if got := refs.Highlight(text, []refs.Named{bob}, strings.Clone); got != text {
			t.Errorf("%q: got %q after marking its mentions", text, got)
		}
	}
}
