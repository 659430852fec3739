package chat

import (
	"testing"
	"time"

	tea "charm.land/bubbletea/v2"

	"github.com/starling-swarm/starling/client"
)

func TestUnattendedTerminalReadsNothing(t *testing.T) {
	for name, input := range map[string][]tea.Msg{
		"key":    {tea.KeyPressMsg{Code: 'a', Text: "a"}},
		"paste":  {tea.PasteMsg{Content: "a"}},
		"wheel":  {tea.MouseWheelMsg{X: 50, Button: tea.MouseWheelDown}},
		"switch": {tea.BlurMsg{}, tea.FocusMsg{}},
	} {
		d, now := open(t), noon
		d.now = func() time.Time { return now }
		arrive := func() (announced bool) {
			e := client.Event{Kind: client.EventMessage, Message: d.acct.say(bob, bob, "news", 0)}
			d.acct.conversation(bob).Unread++
			announced = d.announce(e) != nil
			d.tell(e)
			return announced
		}
		now = now.Add(30 * time.Second)
		if announced := arrive(); announced || d.acct.conversation(bob).Unread != 0 {
			t.Errorf("%s: a message in front of the user is announced or stays unread", name)
		}
		now = now.Add(30 * time.Second)
		announced := arrive()
		d.tell(tea.FocusMsg{}, tea.WindowSizeMsg{Width: 90, Height: 24}) // neither needs a person
		if unread, title := d.acct.conversation(bob).Unread, d.View().WindowTitle; !announced || unread != 1 ||
			title != "(1) Starling Alice" {
			t.Errorf("%s: after a minute: announced %t, %d unread, title %q", name, announced, unread, title)
		}
		d.tell(input...)
		if unread := d.acct.conversation(bob).Unread; unread != 0 {
			t.Errorf("%s: got %d unread after the input, want 0", name, unread)
		}
	}
}
