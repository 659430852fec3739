package chat

import (
	"fmt"
	"slices"

	tea "charm.land/bubbletea/v2"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/ident"
)

// poll returns the lines below the question of a poll.
func (p *painter) poll(poll *client.Poll) (lines []string) {
	for _, o := range poll.Options {
		line := fmt.Sprintf("%s %s  (%d)", checkbox(o, p.me), o.Text, len(o.Voters))
		lines = append(lines, p.remark("·", line, "")...)
	}
	return append(lines, p.remark("·", refs.PollState(poll), paintDim)...)
}

func checkbox(o client.PollOption, voter ident.AccountID) string {
	if slices.Contains(o.Voters, voter) {
		return "[x]"
	}
	return "[ ]"
}

// pollMenu lets the user vote, see the voters, and close an own poll.
func (m *Model) pollMenu(of client.Message) *menu {
	return &menu{title: "Poll", hint: "enter chooses an option or takes it back",
		fill: func(string) ([]row, error) {
			found, err := m.svc.Messages(m.ctx, client.Filter{Conversation: of.Conversation, ID: &of.ID, From: &of.From})
			if err != nil {
				return nil, err
			}
			if len(found) == 0 || found[0].Poll == nil {
				return []row{{left: "the poll was deleted"}}, nil
			}
			return m.pollRows(found[0]), nil
		}}
}

func (m *Model) pollRows(msg client.Message) []row {
	me, ref := m.account().ID, msg.Ref().String()
	rows := []row{{left: msg.Poll.Question, head: true}}
	for i, o := range msg.Poll.Options {
		r := row{left: checkbox(o, me) + " " + o.Text, right: render.Count(len(o.Voters), "vote")}
		if !msg.Poll.Closed {
			r.choose = func() tea.Cmd { return m.do("vote", call(m.svc.Vote, service.ToggledVote(msg, me, i))) }
		}
		rows = append(rows, r)
	}
	showVotes := func() tea.Cmd { return m.runCommand([]string{"poll", "show", ref}, func() {}) }
	rows = append(rows, row{}, row{left: "Show the votes", right: refs.PollState(msg.Poll), choose: showVotes})
	if msg.Mine && !msg.Poll.Closed {
		rows = append(rows, m.confirms("Close the poll", "", "Close the poll? Nobody can vote afterwards.",
			call(m.svc.ClosePoll, sessionapi.MessageRequest{Message: ref})))
	}
	return rows
}
