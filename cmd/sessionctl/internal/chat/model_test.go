package chat

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	tea "charm.land/bubbletea/v2"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// open sits down in front of a conversation with Bob in which something was said.
func open(t *testing.T) *tester {
	f := newFake()
	f.say(bob, bob, "hello", time.Hour)
	f.say(bob, alice, "mine", time.Hour)
	f.say(carol, carol, "from Carol", 2*time.Hour)
	return newTester(t, f, Options{Conversation: bob.String()}, 80, 24)
}

func (d *tester) did(want ...string) {
	d.t.Helper()
	got := slices.DeleteFunc(slices.Clone(d.acct.done), func(s string) bool { return s == "read" })
	if !slices.Equal(got, want) {
		d.t.Errorf("got %q done, want %q", got, want)
	}
}

func TestWriteAnswerReactEditDelete(t *testing.T) {
	d := open(t)
	d.press("one", "enter", "two", "alt+enter", "lines", "enter", "   ", "enter", "esc", "tab")
	d.did("send one", "send two\nlines")
	d.press("shift+up", "up", "r", "yes", "enter")
	all := d.acct.messages[bob.String()]
	if last := all[len(all)-1]; last.ReplyTo == nil || *last.ReplyTo != all[2].ID {
		t.Errorf("the answer is to %v, want %s", last.ReplyTo, all[2].ID)
	}
	d.acct.done = nil
	d.press("up", "!", "enter")                  // the last one
	d.press("up", "no", "esc", "esc", "tab")     // is left as it was
	d.press("shift+up", "up", "e", "!", "enter") // the one before
	d.press("shift+up", "1", "shift+up", "1")    // on, off
	d.press("shift+up", "+", "party", "enter")
	d.press("shift+up", "d", "down", "enter")
	d.did("edit yes!", "edit two\nlines!", "react 👍 true", "react 👍 false", "react 🎉 true", "delete false")
}

func TestPrivateReplyQuotesTheGroupsMessage(t *testing.T) {
	f := newFake()
	question := f.say(team, alice, "Who has a car?", time.Hour).ID
	f.say(team, carol, "Not me", time.Hour) // the list of chats shows this one
	reply := f.say(bob, bob, "I do", time.Minute)
	reply.ReplyTo, reply.ReplyToAuthor = &question, &alice
	if got := newTester(t, f, Options{Conversation: bob.String()}, 80, 24).frame(); !strings.Contains(got, "Who has a car?") {
		t.Errorf("got the screen\n%s\nwant the question quoted", got)
	}
}

func TestOnlyOwnMessagesAreEdited(t *testing.T) {
	d := open(t)
	d.press("shift+up", "up", "e")
	d.did()
	if d.write.edits != nil || d.note == "" {
		t.Errorf("Bob's message can be edited; the user was told %q", d.note)
	}
}

func TestNothingThatWasWrittenIsLost(t *testing.T) {
	d := open(t)
	d.press("dear Bob", "ctrl+n")
	if got := d.acct.conversation(bob).Draft; got != "dear Bob" {
		t.Errorf("the draft is %q", got)
	}
	d.press("dear Carol", "ctrl+p")
	d.acct.refuse = errors.New("the disk is full")
	if got := d.write.Value(); got != "dear Bob" {
		t.Errorf("back at Bob's the composer has %q", got)
	}
	d.press("enter")
	if got := d.write.Value(); got != "dear Bob" || !strings.Contains(d.frame(), "the disk is full") {
		t.Errorf("after a failure the composer has %q in\n%s", got, d.frame())
	}
	d.acct.refuse = nil
	d.press("esc", " and all", "ctrl+q")
	if !d.left || d.acct.conversation(bob).Draft != "dear Bob and all" {
		t.Errorf("left %t with the draft %q", d.left, d.acct.conversation(bob).Draft)
	}
}

// TestLongConversationsAreReadInPieces goes through a hundred thousand messages, of which few are read.
func TestLongConversationsAreReadInPieces(t *testing.T) {
	testenv.Extended(t)
	f := newFake()
	const all = 100_000
	for i := range all {
		f.say(bob, bob, fmt.Sprintf("message %d.", i), time.Duration(all-i)*time.Minute)
	}
	d := newTester(t, f, Options{Conversation: bob.String()}, 80, 24)
	if f.read > window {
		t.Errorf("%d messages were read to open the conversation, want at most %d", f.read, window)
	}
	f.read = 0
	seen := map[int]bool{}
	look := func() {
		for line := range strings.SplitSeq(d.frame(), "\n") {
			var n int
			if _, text, ok := strings.Cut(line, "│    "); ok {
				if _, err := fmt.Sscanf(text, "message %d.", &n); err == nil {
					seen[n] = true
				}
			}
		}
	}
	for range 60 {
		look()
		d.press("pgup")
	}
	for n := all - 1; n > all-500; n-- {
		if !seen[n] {
			t.Fatalf("message %d was on none of the pages", n)
		}
	}
	if f.read > 20*window {
		t.Errorf("%d messages were read for %d that were shown", f.read, len(seen))
	}
	f.say(bob, bob, "new", 0)
	before := d.frame()
	d.tell(client.Event{Kind: client.EventMessage, Message: &f.messages[bob.String()][all]})
	if after := d.frame(); strings.Split(after, "\n")[8] != strings.Split(before, "\n")[8] {
		t.Errorf("what is looked at moves when a message comes:\n%s\n%s", before, after)
	}
	d.press("shift+up", "end")
	if !strings.Contains(d.frame(), "│    new") {
		t.Errorf("the end does not show the newest message:\n%s", d.frame())
	}
}

func TestOnlyVisibleMessagesAreMarkedRead(t *testing.T) {
	d := open(t)
	come := func(peer ident.Peer, from ident.AccountID) {
		m := d.acct.say(peer, from, "news", 0)
		d.acct.conversation(peer).Unread++
		d.tell(client.Event{Kind: client.EventMessage, Message: m})
	}
	d.tell(tea.BlurMsg{})
	come(bob, bob)
	come(carol, carol)
	if v := d.View(); d.acct.conversation(bob).Unread != 1 || v.WindowTitle != "(2) Starling Alice" {
		t.Errorf("nobody looks: %d unread, title %q", d.acct.conversation(bob).Unread, v.WindowTitle)
	}
	d.tell(tea.FocusMsg{})
	if n, other := d.acct.conversation(bob).Unread, d.acct.conversation(carol).Unread; n != 0 || other != 1 {
		t.Errorf("somebody looks at Bob's: %d and %d unread, want 0 and 1", n, other)
	}
}

func TestEveryFrameFits(t *testing.T) {
	testenv.Slow(t)
	for _, width := range []int{10, 23, 40, 71, 72, 80, 133, 300} {
		for _, height := range []int{5, 9, 24, 70} {
			for _, keys := range [][]string{nil, {"f1"}, {"f3"}, {"ctrl+k"}, {"shift+up"},
				{"shift+up", "r"}, {"esc"}} {
				d := newTester(t, busy(), Options{Conversation: bob.String()}, width, height)
				d.press(keys...)
				lines := strings.Split(strings.TrimSuffix(d.frame(), "\n"), "\n")
				if len(lines) != height {
					t.Errorf("%d × %d after %q: %d lines", width, height, keys, len(lines))
				}
				for _, line := range lines {
					if n := d.screen.width(line); n > width {
						t.Errorf("%d × %d after %q: %d cells in %q", width, height, keys, n, line)
					}
				}
			}
		}
	}
}
