package webui

import (
	"bytes"
	"html"
	"regexp"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/text/naming"
	"github.com/starling-swarm/starling/internal/text/plain"
)

const endsInAScheme = "see www.example.com/go?redirect_to=https://"

func untagged(all []span) (out string) {
	for _, s := range all {
		out += s.Text + untagged(s.Inner)
	}
	return out
}

// These functions are called without the recovery that pages have.
func TestAnyTextIsSplitAndSummarized(t *testing.T) {
	people := []refs.Named{{ID: ident.AccountID{5, 1}}, {ID: ident.AccountID{5, 2}}}
	people[0].Name, people[1].Name = "Bob Smith", "İ"
	marks := strings.NewReplacer("*", "", "_", "", "~", "", "`", "", "|", "", "\n", "")
	texts := append(testenv.Texts(t, 3000), endsInAScheme, "www.a.example/?u=http:// and https://b.example")
	for i, text := range texts {
		for _, links := range []bool{true, false} {
			got := untagged(spans(text, people, links))
			if marks.Replace(got) != marks.Replace(plain.Text(text)) {
				t.Errorf("%q: got %q, want all of it but marks", text, got)
			}
		}
		line := (&call{tab: &tab{}}).summaryOf(&client.Message{Text: text})
		if !utf8.ValidString(line) || line != plain.Line(line) {
			t.Errorf("%q: got the summary %q, want one printable line", text, line)
		}
		typed, found := texts[(i+1)%len(texts)], ""
		shown := excerpt(line, withoutMarkup(text), typed)
		for _, h := range highlight(shown, typed+" "+text) {
			found += h.Text
		}
		if found != shown {
			t.Errorf("%q: got the search result %q, want %q", text, found, shown)
		}
		if host := hostOf(text); strings.ContainsAny(host, "/\n") {
			t.Errorf("%q: got the host %q", text, host)
		}
	}
}

// arguments matches the attributes that pass a link or an emoji back to the server as it came. They are not displayed.
var arguments = regexp.MustCompile(`data-(link|emoji)="[^"<]*"`)

// checkEscaped fails if the scripts in testenv.Texts are in HTML as code.
func checkEscaped(t *testing.T, page string) {
	t.Helper()
	page = arguments.ReplaceAllString(page, "")
	for _, code := range []string{"<script", "<img src=x", "\x1b", "\u202e"} {
		if at := strings.Index(page, code); at >= 0 {
			t.Fatalf("got %q after %q", code, page[max(0, at-200):at])
		}
	}
}

// A browser fails its test for each failure that was contained.
func TestAnyTextIsShownEverywhere(t *testing.T) {
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		alice, bob := friends(t, w)
		alice.do("setting", "name", prefNotify, "value", "text")
		alice.do("presence", "notify", "1")
		to := alice.sess.Client.Account().ID
		var last *ident.MessageID
		for _, text := range append(testenv.Texts(t, 12), endsInAScheme) {
			sent, err := bob.sess.Client.Send(t.Context(), to,
				client.Outgoing{Text: "needle " + text, ReplyTo: last, Mentions: []ident.AccountID{to}})
			must(t, err)
			last = &sent.ID
			time.Sleep(time.Second)
			checkEscaped(t, alice.html("list"))
		}
		alice.sees("rows", html.EscapeString(endsInAScheme))
		alice.sees("list", html.EscapeString(endsInAScheme))
		checkEscaped(t, alice.html("rows"))
		if got := alice.take("notify"); !strings.Contains(got, endsInAScheme) {
			t.Errorf("got the notifications %s, want the last message", got)
		}
		alice.do("search", "text", "needle")
		alice.sees("list", "<mark>needle</mark>")
		checkEscaped(t, alice.html("list"))

		// Many more texts, in every field that a sender controls.
		var all bytes.Buffer
		alice.inTab(func(p *page) {
			var one bytes.Buffer
			for _, text := range testenv.Texts(t, 300) {
				m := &client.Message{Conversation: bob.id(), From: to, Text: text, Mentions: []ident.AccountID{to},
					Link:        &client.Link{URL: text, Title: text, About: text},
					Attachments: []client.Attachment{{Name: text, Type: text, Size: maxInline + 1}},
					Reactions:   []client.Reaction{{Emoji: text}}}
				p.tab.execute(&one, "bubble", p.bubble(m, nil))
				poll := &client.Poll{Question: "?", Options: []client.PollOption{{Text: text}}}
				p.tab.execute(&one, "bubble", p.bubble(&client.Message{Conversation: bob.id(), From: to, Poll: poll}, nil))
				all.Write(one.Bytes())
				p.Avatar(bob.id(), text)
				naming.Look(text)
				p.Explain(text)
			}
		})
		checkEscaped(t, all.String())
	})
}

// broken is a bubble that makes its template fail.
type broken struct{ *bubble }

func (b broken) Author() string { panic(b.Text) }

func TestMessageThatCannotBeRenderedLeavesAPlaceholder(t *testing.T) {
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		alice := newBrowser(t, w, "Alice")
		var shown patch
		alice.inTab(func(p *page) {
			message := func(text string) *client.Message {
				return &client.Message{ID: ident.MessageID{1}, Conversation: alice.id(), From: p.me, Text: text}
			}
			panics := message("secret")
			panics.Conversation = ""
			failsInTemplate := broken{p.bubble(message("secret"), nil)}
			shown, _ = p.tab.diff("test", []fragment{{"panic", "bubble", p.bubble(panics, nil)},
				{"error", "bubble", failsInTemplate}, {"good", "bubble", p.bubble(message("fine"), nil)}})
		})
		for _, key := range []string{"panic", "error"} {
			if got := shown.HTML[key]; !strings.Contains(got, "cannot show this message") ||
				!strings.Contains(got, `data-menu="message"`) || strings.Contains(got, "secret") {
				t.Errorf("%s: got %s, want a placeholder with a menu", key, got)
			}
		}
		if !strings.Contains(shown.HTML["good"], "fine") {
			t.Errorf("got %s, want the next message", shown.HTML["good"])
		}
		if got := alice.takeFailures(); len(got) != 2 || strings.Contains(strings.Join(got, ""), "secret") {
			t.Errorf("got the reports %q, want two without content", got)
		}
	})
}
