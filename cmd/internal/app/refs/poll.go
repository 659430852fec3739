package refs

import (
	"fmt"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/ident"
)

// PollState describes a poll in one line: "poll, one answer, 3 voters".
func PollState(p *client.Poll) string {
	state := "poll, one answer, "
	if p.Multiple {
		state = "poll, several answers, "
	}
	if p.Closed {
		state = "closed " + state
	}
	return state + render.Count(p.Turnout(), "voter")
}

// PollLines returns the state of a poll, and a line for each option that has votes: "2 votes for Friday: Bob, me". It
// returns nothing for nil. called returns an account's display name.
func PollLines(p *client.Poll, called func(ident.AccountID) string) []string {
	if p == nil {
		return nil
	}
	lines := []string{PollState(p)}
	for _, o := range p.Options {
		var names []string
		for _, voter := range o.Voters {
			names = append(names, Say(called(voter)))
		}
		if len(names) > 0 {
			line := fmt.Sprintf("%s for %s: %s", render.Count(len(names), "vote"), Say(o.Text), strings.Join(names, ", "))
			lines = append(lines, render.Printable(line))
		}
	}
	return lines
}
