package webui

import (
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// pollOption is an option of a poll in the thread.
type pollOption struct {
	client.PollOption
	Chosen bool // by this account
}

// Options returns the options of the message's poll.
func (b *bubble) Options() (out []pollOption) {
	for _, o := range b.Poll.Options {
		out = append(out, pollOption{o, slices.Contains(o.Voters, b.page.me)})
	}
	return out
}

// NonVoters returns the people in the open conversation who have chosen no option of the message's poll.
func (b *bubble) NonVoters() (out []ident.AccountID) {
	switch c := b.page.Current; {
	case c == nil:
	case c.Group != nil:
		for _, m := range c.Group.Members {
			if m.Status == "member" {
				out = append(out, m.Account)
			}
		}
	case c.Contact != nil:
		out = append(out, b.page.me, c.Contact.ID)
	}
	return slices.DeleteFunc(out, func(id ident.AccountID) bool { return len(b.Poll.Choices(id)) > 0 })
}

// pollForm describes the fields of the dialog that creates a poll.
type pollForm struct {
	Numbers                []int // of the options
	MaxQuestion, MaxOption int
}

// PollForm returns the fields for a new poll.
func (p *page) PollForm() pollForm {
	form := pollForm{MaxQuestion: client.MaxPollQuestion, MaxOption: client.MaxPollOption}
	for i := range client.MaxPollOptions {
		form.Numbers = append(form.Numbers, i+1)
	}
	return form
}

func (k *call) createPoll() error {
	// A pasted text can have tabs, which the user cannot tell from spaces.
	spaced := strings.NewReplacer("\t", " ").Replace
	r := sessionapi.PollCreateRequest{Peer: k.args.Get("peer"), Question: spaced(k.args.Get("question")),
		Multiple: k.args.Has("multiple")}
	for _, option := range k.args["option"] {
		if !plain.Blank(option) {
			r.Options = append(r.Options, spaced(option))
		}
	}
	_, err := k.svc.CreatePoll(k.ctx, r)
	if err == nil {
		k.sent()
	}
	return err
}

// vote toggles one option. It starts from the stored vote, because the page may not show the last tap yet.
func (k *call) vote() error {
	m, err := k.message(k.args.Get("message"))
	if err != nil {
		return err
	}
	if m.Poll == nil {
		return problem("That message was deleted")
	}
	_, err = k.svc.Vote(k.ctx, service.ToggledVote(m, k.me, int(k.number("option"))))
	return err
}
