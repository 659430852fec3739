package view

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/ident"
)

// WriteChange prints an edit, a deletion, a reaction or a vote. called returns an account's display name.
func WriteChange(w io.Writer, st render.Style, e client.Event, where Place,
	called func(ident.AccountID) string, now time.Time) {
	m := e.Message
	id := " #" + sessionapi.ShortRef(*m)
	line, edit := "", e.Text == client.UpdateEdit
	switch e.Text {
	case client.UpdateEdit:
		line = refs.Say(called(m.From)) + " edited" + id + ":"
		if m.Poll != nil && m.Poll.Closed {
			line = refs.Say(called(m.From)) + " closed" + id + ":"
		}
	case client.UpdateVote:
		line = "votes in" + id + ":"
	case client.UpdateDeletion:
		line = "deleted: " + refs.Say(called(m.From)) + id
	case client.UpdateReaction:
		line = "reactions to" + id + ": " + reactions(*m, called)
		if len(m.Reactions) == 0 {
			line = "no reactions to" + id + " any more"
		}
	}
	line = render.Clock(e.At, now) + " " + render.Printable(where.prefix()+"· "+line)
	text := ""
	if edit {
		text = " " + written(w, m.Text, render.Width(line)+1)
	}
	fmt.Fprintln(w, st.Dim(line)+text)
	if edit || e.Text == client.UpdateVote {
		WritePoll(w, st, *m, called)
	}
}

// WriteReactions prints a message's reactions, if any, in a line that message text cannot imitate.
func WriteReactions(w io.Writer, st render.Style, m client.Message, called func(ident.AccountID) string) {
	if text := reactions(m, called); text != "" {
		fmt.Fprintln(w, "  "+st.Dim("· "+render.Printable(text)))
	}
}

// reactions lists each emoji with its senders: "👍 Bob, me 🎉 Carol".
func reactions(m client.Message, called func(ident.AccountID) string) string {
	var emojis []string
	who := map[string][]string{}
	for _, r := range m.Reactions {
		if !slices.Contains(emojis, r.Emoji) {
			emojis = append(emojis, r.Emoji)
		}
		who[r.Emoji] = append(who[r.Emoji], refs.Say(called(r.From)))
	}
	for i, emoji := range emojis {
		shown := emoji
		explainTimeout := func(r rune) bool { return unicode.IsLetter(r) || unicode.IsSpace(r) }
		if strings.ContainsFunc(emoji, explainTimeout) {
			shown = "“" + render.Shorten(emoji, 8) + "”" // text is quoted, so that it cannot pass for a name
		}
		emojis[i] = shown + " " + strings.Join(who[emoji], ", ")
	}
	return strings.Join(emojis, "  ")
}
