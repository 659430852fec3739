package export

import (
	"io"
	"iter"
	"regexp"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/contain"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

var writers = map[string]func(io.Writer, Conversation) error{"html": writeHTML, "md": writeMarkdown, "jsonl": writeJSON}

func listed(messages []client.Message) iter.Seq2[client.Message, error] {
	return func(yield func(client.Message, error) bool) {
		for _, m := range messages {
			if !yield(m, nil) {
				return
			}
		}
	}
}

func conversationOf(report func(string), messages ...client.Message) Conversation {
	return Conversation{Messages: listed(messages), Failures: contain.NewLog(report),
		Called: func(ident.AccountID) string { return "Bob" }, Picture: func(ident.AccountID) []byte { return nil }}
}

func TestAnyTextIsExportedAsText(t *testing.T) {
	var messages []client.Message
	for _, text := range testenv.Texts(t, 500) {
		messages = append(messages, client.Message{Text: text, Link: &client.Link{URL: text, Title: text, About: text},
			Attachments: []client.Attachment{{Name: text}}, Reactions: []client.Reaction{{Emoji: text}}})
	}
	v := conversationOf(func(text string) { t.Error(text) }, messages...)
	for format, never := range map[string]string{"html": `<script|<img|\x1b`, "md": `[^\\]<|\x1b`, "jsonl": `\x1b`} {
		var out strings.Builder
		if err := writers[format](&out, v); err != nil {
			t.Fatal(err)
		}
		if found := regexp.MustCompile(never).FindString(out.String()); found != "" {
			t.Errorf("%s has %q", format, found)
		}
	}
}

func TestMessageThatCannotBeExportedLeavesAPlaceholder(t *testing.T) {
	for format, placeholder := range map[string]string{"html": "cannot be shown", "md": "cannot be shown",
		"jsonl": `"unsupported":true`} {
		var reports []string
		v := conversationOf(func(text string) { reports = append(reports, text) },
			client.Message{Text: "secret", Attachments: []client.Attachment{{Name: "secret"}}}, client.Message{Text: "next"})
		v.Save = func(f client.Attachment, _ string) string { panic(f.Name) }
		var out strings.Builder
		if err := writers[format](&out, v); err != nil {
			t.Fatal(err)
		}
		if got := out.String(); !strings.Contains(got, placeholder) || !strings.Contains(got, "next") {
			t.Errorf("%s: got %s, want a placeholder and the next message", format, got)
		}
		if len(reports) != 1 || strings.Contains(reports[0], "secret") {
			t.Errorf("%s: got the reports %q, want one without content", format, reports)
		}
	}
}
