package chat

import (
	"strings"
	"testing"
	"time"
)

func TestReadOnlyGroupSaysWhyAndFoldsMessages(t *testing.T) {
	f := newFake()
	f.say(team, bob, "psst", time.Hour).Folded = true
	f.conversation(team).ReadOnly, f.conversation(team).LastText = true, ""
	d := newTester(t, f, Options{Conversation: team.String()}, 100, 24)
	d.press("h", "i", "enter")
	d.did()
	if got := d.frame(); !strings.Contains(got, "Only admins can post here") || !strings.Contains(got, "folded message from") ||
		strings.Contains(got, "psst") {
		t.Errorf("got\n%s\nwant the reason in place of the composer, and the message folded", got)
	}
	d.press("/")
	if got := d.write.Value(); got != "/" {
		t.Errorf("composer: got %q, want the start of a command", got)
	}
	d.press("backspace", "shift+up")
	if got := d.frame(); !strings.Contains(got, "psst") {
		t.Errorf("got\n%s\nwant the text of the selected message", got)
	}
}
