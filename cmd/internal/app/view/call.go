package view

import (
	"context"
	"fmt"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
)

// callAlert tells of a call that rings or that can be joined, and how to take it.
func (a *Alerts) callAlert(ctx context.Context, c *client.Client, e client.Event) string {
	current := c.CurrentCall()
	switch {
	case a.InCall:
	case e.Text == string(call.Ringing) && current != nil:
		return fmt.Sprintf("%s is calling: %[2]s call answer, %[2]s call decline",
			refs.Say(refs.Called(ctx, c, *e.Contact)), a.Self)
	case e.Text == client.CallRoom && current == nil:
		rooms, _ := c.GroupCalls(ctx)
		for _, r := range rooms {
			g, err := c.Group(r.Group).Get(ctx)
			if _, told := a.told.LoadOrStore(r.ID, true); !told && err == nil &&
				r.Members[0] != c.Account().ID {
				return fmt.Sprintf("%s has a call; to join: %s call start %s", refs.SayGroup(g), a.Self,
					render.Quote(refs.GroupArg(g)))
			}
		}
	}
	return ""
}

// missedCall reports the row of a call that nobody answered.
func (a *Alerts) missedCall(ctx context.Context, c *client.Client, m *client.Message) string {
	if !m.Notice.Call.Missed() || m.Mine {
		return ""
	}
	if m.Request {
		return fmt.Sprintf("missed call from %s, who is not a contact; to let them call: %s request accept %s",
			refs.Say(refs.Called(ctx, c, m.From)), a.Self, m.From)
	}
	return "missed call from " + refs.Say(refs.Called(ctx, c, m.From))
}
