package chat

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
)

// busy has something of everything.
func busy() *fake {
	f := newFake()
	f.say(bob, bob, "Are we still on for tomorrow?", 27*time.Hour)
	f.say(bob, alice, "Yes! I bring the 山田 rice, and whatever else fits into a bag that is not all that "+
		"large.", 26*time.Hour).State = client.StateRead
	asked := f.say(bob, bob, "Great.\n\tIndented, and 👨‍👩‍👧 together", 3*time.Hour)
	asked.Reactions = []client.Reaction{{Emoji: "👍", From: alice}, {Emoji: "👍", From: bob},
		{Emoji: "🎉", From: bob}}
	answer := f.say(bob, alice, "See you there", 2*time.Hour)
	answer.ReplyTo, answer.Edited, answer.State = &asked.ID, true, client.StateDelivered
	f.say(bob, bob, "", 90*time.Minute).Deleted = true
	files := f.say(bob, bob, "", 80*time.Minute)
	files.Attachments = []client.Attachment{
		{Name: "beach.jpg", Size: 2_345_678, Media: client.Media{Width: 4000, Height: 3000}},
		{Name: "voice.ogg", Size: 34_567, Media: client.Media{Duration: 83 * time.Second, Waveform: wave()}}}
	f.say(bob, alice, "on its way", 10*time.Minute).State = client.StateQueued
	failed := f.say(bob, alice, "not on its way", 9*time.Minute)
	failed.State, failed.Cause = client.StateFailed, errors.New("there is no room for it")

	f.say(team, carol, "@Alice are you there?", 5*time.Minute).MentionsMe = true
	notice := f.say(team, carol, "Carol added Bob", 4*time.Minute)
	notice.Notice = &client.Notice{}
	v := f.conversation(team)
	v.Unread, v.Mentions, v.Pinned = 2, 1, true
	f.say(carol, carol, "an old word", 200*24*time.Hour)
	f.conversation(carol).Draft = "dear Carol"
	f.conversations = []client.Conversation{f.conversations[1], f.conversations[0], f.conversations[2]}
	return f
}

func wave() (out []byte) {
	for i := range 64 {
		out = append(out, byte(i*4))
	}
	return out
}

func TestFrames(t *testing.T) {
	for _, tt := range []struct {
		name          string
		width, height int
		o             Options
		keys          []string
	}{
		{"list-100", 100, 20, Options{}, nil},
		{"thread-100", 100, 34, Options{Conversation: bob.String()}, nil},
		{"thread-40", 40, 30, Options{Conversation: bob.String()}, nil},
		{"thread-300", 300, 12, Options{Conversation: bob.String()}, nil},
		{"thread-ascii", 80, 30, Options{Conversation: bob.String(), ASCII: true}, nil},
		{"list-40", 40, 12, Options{}, nil},
		{"group-80", 80, 14, Options{Conversation: team.String()}, nil},
		{"answer-80", 80, 14, Options{Conversation: bob.String()},
			[]string{"shift+up", "up", "r", "two lines,", "alt+enter",
				"of which the second is so long that it must be broken"}},
		{"keys-80", 80, 50, Options{}, []string{"f1"}},
		{"keys-40", 40, 20, Options{}, []string{"f1"}},
		{"account-80", 80, 20, Options{Conversation: bob.String()}, []string{"f3"}},
		{"devices-80", 80, 14, Options{}, []string{"f3", "down", "down", "enter"}},
		{"about-100", 100, 24, Options{Conversation: team.String()}, []string{"f2"}},
		{"complete-80", 80, 14, Options{Conversation: team.String()}, []string{"hi @bo"}},
		{"jump-80", 80, 12, Options{}, []string{"ctrl+k", "car"}},
		{"search-80", 80, 12, Options{}, []string{"ctrl+f", "there"}},
		{"delete-80", 80, 12, Options{Conversation: bob.String()}, []string{"shift+up", "d"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			d := newTester(t, busy(), tt.o, tt.width, tt.height)
			d.press(tt.keys...)
			d.shows(tt.name)
		})
	}
}

// TestForeignTextCannotControlTheScreen sends what a terminal acts on through everything that others choose.
func TestForeignTextCannotControlTheScreen(t *testing.T) {
	evil := "\x1b]0;owned\a\x1b[2J\x9b31m\u202egnp.exe\r\n"
	f := newFake()
	m := f.say(bob, bob, evil, time.Minute)
	m.FromName = evil
	m.Reactions = []client.Reaction{{Emoji: evil, From: bob}}
	m.Attachments = []client.Attachment{{Name: evil}}
	f.say(bob, bob, evil, 0).ReplyTo = &m.ID
	f.say(team, carol, evil, 0).Notice = &client.Notice{}
	for i := range f.conversations {
		f.conversations[i].Name, f.conversations[i].Draft = evil, evil
	}
	for _, keys := range [][]string{nil, {"ctrl+k"}, {"ctrl+f", "own"}, {"esc", "ctrl+f", "own"},
		{"shift+up", "r"}} {
		for _, open := range []ident.Peer{bob, team} {
			d := newTester(t, f, Options{Conversation: open.String()}, 80, 24)
			d.press(keys...)
			d.note = evil
			v := d.View()
			for _, text := range []string{d.frame(), v.WindowTitle} {
				if i := strings.IndexFunc(strings.ReplaceAll(text, "\n", ""), func(r rune) bool {
					return r < ' ' || r >= 0x7f && r < 0xa0 || r == '\u202e'
				}); i >= 0 {
					t.Fatalf("after %q: %q", keys, text)
				}
			}
			if strings.Contains(v.Content, "\x1b]") || strings.Contains(v.Content, "\x1b[2J") {
				t.Fatalf("after %q: %q", keys, v.Content)
			}
		}
	}
}
