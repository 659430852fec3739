package chat

import (
	"image"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/contain"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/text/plain"
)

func TestAnyTextFitsTheScreen(t *testing.T) {
	testenv.Slow(t)
	o := Options{Conversation: bob.String(), Failures: contain.NewLog(func(text string) { t.Error(text) })}
	texts := testenv.Texts(t, 150)
	for i, text := range texts {
		f := newFake()
		quoted := f.say(bob, bob, text, time.Hour).ID
		m := f.say(bob, bob, text, time.Minute)
		m.FromName, m.ReplyTo, m.ReplyToAuthor = text, &quoted, &bob
		m.Attachments, m.Reactions = []client.Attachment{{Name: text}}, []client.Reaction{{Emoji: text}}
		f.conversation(bob).Name = text
		o.ASCII = i%5 == 0
		d := newTester(t, f, o, 12+i%90, 16)
		lines := strings.Split(strings.TrimSuffix(d.frame(), "\n"), "\n")
		if len(lines) != d.height {
			t.Errorf("%q: got %d lines, want %d", text, len(lines), d.height)
		}
		for _, line := range lines {
			if d.screen.width(line) > d.width || strings.ContainsAny(line, "\x1b\x00\a\r\u009b\u202e") {
				t.Errorf("%q: got the line %q, want at most %d printable cells", text, line, d.width)
			}
		}
		long := texts[(i+1)%len(texts)] + text
		if got := excerpt(plain.Text(long), text); strings.Contains(got, "\n") {
			t.Errorf("%q: got the excerpt %q, want one line", long, got)
		}
	}
}

func TestMessageThatCannotBeDrawnLeavesAPlaceholder(t *testing.T) {
	f := newFake()
	f.say(bob, bob, "before", time.Hour)
	var picture client.Attachment
	picture.Preview = []byte("secret")
	f.say(bob, bob, "secret", time.Hour).Attachments = []client.Attachment{picture}
	f.say(bob, bob, "after", time.Hour)
	var reports []string
	d := newTester(t, f, Options{Conversation: bob.String(), Picture: func(b []byte) image.Image { panic(string(b)) },
		Failures: contain.NewLog(func(text string) { reports = append(reports, text) })}, 80, 24)
	for _, want := range []string{"before", "cannot show this message", "after"} {
		if !strings.Contains(d.frame(), want) {
			t.Errorf("got\n%s\nwant %q", d.frame(), want)
		}
	}
	if len(reports) != 1 || strings.Contains(reports[0], "secret") {
		t.Errorf("got the reports %q, want one without content", reports)
	}
	d.press("shift+up", "up", "d", "enter")
	d.did("delete false")
}
