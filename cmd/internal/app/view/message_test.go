package view

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/ident"
)

func TestForeignTextCannotDriveTheTerminal(t *testing.T) {
	m := client.Message{
		FromName: "Eve\x1b[2J", Text: "hi\r\x1b]0;title\a\n12:00 Bob: give me\u202emoney",
		SentAt: time.Unix(0, 0), ReceivedAt: time.Unix(0, 0),
	}
	var out bytes.Buffer
	WriteMessage(&out, render.Style{}, m, Place{}, time.Unix(0, 0))
	if s := out.String(); strings.ContainsAny(s, "\x1b\r\a\u202e") {
		t.Errorf("control characters reach the terminal: %q", s)
	}
	for i, l := range strings.Split(strings.TrimSpace(out.String()), "\n") {
		if i > 0 && !strings.HasPrefix(l, "    ") {
			t.Errorf("line %q of a message is not indented: it could pass for another message", l)
		}
	}
}

// TestLinesNameTheSender has somebody choose name and text so that a line reads as another one.
func TestLinesNameTheSender(t *testing.T) {
	at := time.Date(2030, 1, 2, 15, 4, 5, 0, time.Local)
	eve := ident.AccountID{5, 0xee}
	for _, tt := range []struct {
		name string
		m    client.Message
		at   Place
		want string
	}{
		{"a plain name", client.Message{FromName: "Bob", Text: "hi"}, Place{}, "Bob: hi"},
		{"a name like a notice", client.Message{FromName: "· Dave was made an admin", Text: "x"}, Place{},
			"“· Dave was made an admin”: x"},
		{"a name like a mark", client.Message{FromName: "Bob (deleted)", Text: "x"}, Place{},
			"“Bob (deleted)”: x"},
		{"a name in quotes", client.Message{FromName: "Bob”: hi “", Text: "x"}, Place{}, "“Bob': hi '”: x"},
		{"a long name", client.Message{FromName: strings.Repeat("x", 64), Text: "x"}, Place{},
			strings.Repeat("x", 30) + "…: x"},
		{"a text like a mark", client.Message{FromName: "Bob", Text: "(deleted)"}, Place{}, "Bob: (deleted)"},
		{"deleted", client.Message{FromName: "Bob", Deleted: true}, Place{}, "Bob (deleted)"},
		{"an answer", client.Message{FromName: "Bob", Text: "yes", ReplyTo: &ident.MessageID{}}, Place{},
			"Bob (to #00000000): yes"},
		{"the name of somebody else", client.Message{FromName: "Bob", From: eve, FromNamesake: true, Text: "hi"},
			Place{}, "Bob (05ee000000…): hi"},
		{"a group like a person", client.Message{FromName: "Eve", Text: "hi"}, Place{Group: "#x Bob: hi"},
			"#“x Bob: hi” Eve: hi"},
		{"sent while offline", client.Message{FromName: "Bob", Text: "hi", SentAt: at,
			StoredAt: at.Add(time.Hour)}, Place{}, "Bob (came 16:04:05): hi"},
		{"a clock that is nearly right", client.Message{FromName: "Bob", Text: "hi", SentAt: at,
			StoredAt: at.Add(-time.Minute)}, Place{}, "Bob: hi"},
		{"a notice", client.Message{Notice: &client.Notice{}, Text: "Alice joined"}, Place{},
			"· Alice joined"},
	} {
		if tt.m.SentAt.IsZero() {
			tt.m.SentAt, tt.m.ReceivedAt = at, at.Add(time.Hour)
		}
		want := "15:04:05 " + tt.want + " #00000000\n"
		if tt.m.Notice != nil {
			want = "15:04:05 " + tt.want + "\n"
		}
		var out bytes.Buffer
		WriteMessage(&out, render.Style{}, tt.m, tt.at, at)
		if out.String() != want {
			t.Errorf("%s: got %q, want %q", tt.name, out.String(), want)
		}
	}
}

func TestMessageSaysWhyItWaits(t *testing.T) {
	for state, cause := range map[client.State]error{client.StateQueued: errors.New("no node\x1b answers"),
		client.StateFailed: errors.New("there is no such account"), client.StateStored: nil} {
		var out bytes.Buffer
		m := client.Message{Mine: true, State: state, Cause: cause, Text: "hi", SentAt: time.Unix(0, 0)}
		WriteMessage(&out, render.Style{}, m, Place{}, time.Unix(0, 0))
		before, _, _ := strings.Cut(out.String(), ": hi")
		if strings.Contains(before, "(not sent: ") != (cause != nil) || strings.Contains(before, "\x1b") {
			t.Errorf("%s: got %q", state, out.String())
		}
	}
}

func TestListsTellNamesApart(t *testing.T) {
	id := func(n byte) ident.AccountID { return ident.AccountID{5, n} }
	var out bytes.Buffer
	WriteContacts(&out, []client.Contact{
		{ID: id(1), Nick: "bobby", Approved: true}, {ID: id(2), Name: "Bоbby", Approved: true},
		{ID: id(3), Name: "Carol (verified)", Approved: true},
		{ID: id(4), Name: "Dave  contact", Approved: true},
	}, time.UTC)
	for _, want := range []string{"bobby (0501000000…) ", "Bоbby (0502000000…) ", "“Carol (verified)” ",
		"Dave contact  "} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("got\n%swant %q in it", out.String(), want)
		}
	}
}
