package chat

import (
	"context"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
)

func TestScreenSaysWhatCanBeDoneWithACall(t *testing.T) {
	alert := func(e client.Event) string {
		if e.Text == "ringing" {
			return "Bob is calling: /call answer"
		}
		return ""
	}
	d := newTester(t, busy(), Options{Alert: alert}, 100, 30)
	for _, step := range []struct{ state, want string }{{"ringing", "/call answer"},
		{client.CallEnded + "missed", ""}, {"ringing", "/call answer"}, {"active", "in a call"},
		{client.CallRoom, "in a call"}, {"reconnecting", "reconnecting"}, {client.CallEnded + "lost", ""}} {
		d.tell(client.Event{Kind: client.EventCall, Contact: &bob, Text: step.state})
		got := d.frame()
		if !strings.Contains(got, step.want) || strings.Contains(got, "/call") != (step.want != "") {
			t.Errorf("after %s: want %q in\n%s", step.state, step.want, got)
		}
	}
}

type withBell struct{ *fake }

func (withBell) ListSettings(context.Context, sessionapi.NoParams) (sessionapi.Settings, error) {
	return sessionapi.Settings{Settings: []sessionapi.Setting{{Name: "bell", On: true}}}, nil
}

func TestGroupCallRingsTheBell(t *testing.T) {
	m := New(t.Context(), withBell{busy()}, Options{})
	cmd := m.applyCall(client.Event{Kind: client.EventCall, Group: &team, Text: client.CallRoomRings})
	if cmd == nil || cmd() != ringMsg("\a") {
		t.Error("the bell did not ring")
	}
}
