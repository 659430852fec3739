package client

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// A poll is a text, a vote is a hidden reaction, and closing is an edit, so whatever copies or deletes messages covers
// polls too. The rules are in docs/internals/formats/profile.md, section 10.3.

// Limits of a poll.
const (
	MaxPollOptions  = 12
	MaxPollQuestion = 300 // characters
	MaxPollOption   = 100 // characters
)

// OutgoingPoll is a poll to send. The question and each option are one line; surrounding space is removed.
type OutgoingPoll struct {
	Question string
	Options  []string // 2 to MaxPollOptions, all different
	Multiple bool     // a voter may choose several
}

// Poll is a poll with its votes. An open poll has the votes that this device has received. A closed one has those that
// its author reported, which are the same for everyone.
type Poll struct {
	Question string
	Options  []PollOption
	Multiple bool // a voter may choose several options
	Closed   bool
}

// PollOption is an answer to a poll.
type PollOption struct {
	Text   string
	Voters []ident.AccountID // ordered by ID
}

// Choices returns the indexes of the options that an account has chosen.
func (p *Poll) Choices(voter ident.AccountID) (options []int) {
	for i, o := range p.Options {
		if slices.Contains(o.Voters, voter) {
			options = append(options, i)
		}
	}
	return options
}

// Turnout returns the number of accounts that have chosen any option.
func (p *Poll) Turnout() int {
	voters := map[ident.AccountID]bool{}
	for _, o := range p.Options {
		for _, voter := range o.Voters {
			voters[voter] = true
		}
	}
	return len(voters)
}

// Vote replaces this account's vote in a poll. options are indexes of Poll.Options; none withdraws the vote. Errors:
// Invalid (not an open poll, an unknown option, or several where one is allowed), and otherwise as for React.
func (h MessageHandle) Vote(ctx context.Context, options ...int) (Message, error) {
	return h.change(ctx, "vote in", func(_ *conv.Origin, m store.Message) (*bodyv1.Body, error) {
		op := "vote in " + m.ID.Short()
		p, body, err := openPoll(op, &m)
		if err != nil {
			return nil, err
		}
		var choices uint32
		for _, i := range options {
			if i < 0 || i >= len(p.Options) {
				return nil, fault.New(fault.Invalid, op, "no such option: the poll has %d", len(p.Options))
			}
			choices |= 1 << i
		}
		if !p.Allows(choices) {
			return nil, fault.New(fault.Invalid, op, "the poll allows only one answer")
		}
		vote := &bodyv1.Reaction{MessageId: m.ID[:], Author: m.Sender[:], Remove: true,
			Emoji: content.VoteEmoji(content.TextOf(body).GetPoll(), choices)}
		return &bodyv1.Body{Kind: &bodyv1.Body_Reaction{Reaction: vote}}, nil
	})
}

// ClosePoll ends an own poll, and sends everyone the votes that this device has received as its result. Other votes do
// not count, so call Client.SyncToHeads first if the device was offline. Errors: NotFound, Invalid (not an open poll, or
// over 2,000 voters), Denied (another author's poll, or as for React), Stale (the account was recovered, and waits for up
// to a week for the votes that it may have missed).
func (h MessageHandle) ClosePoll(ctx context.Context) (Message, error) {
	return h.changeIn(ctx, "close", func(tx *store.Tx, _ *conv.Origin, m store.Message) (*bodyv1.Body, error) {
		op := "close " + m.ID.Short()
		p, body, err := openPoll(op, &m)
		if err != nil {
			return nil, err
		}
		if !m.Mine {
			return nil, fault.New(fault.Denied, op, "only its author can close a poll")
		}
		if until := h.c.votesAwaitedUntil(tx, &m, p); until > h.c.core.NowMS() {
			return nil, fault.New(fault.Stale, op, "votes from before this account's recovery may be missing: try again when "+
				"everyone's vote has arrived, or after %s UTC", until.Time().UTC().Format("2006-01-02 15:04")).
				Because(reason.PollVotesMissing, "until", until.Time())
		}
		votes := receivedVotes(tx, &m, p)
		if len(votes) > content.MaxPollVoters {
			return nil, fault.New(fault.Invalid, op, "%d voters, want at most %d", len(votes), content.MaxPollVoters)
		}
		text := content.TextOf(body)
		text.Poll.Closed = true
		text.Poll.Result = votes
		text, err = content.Fit(text)
		if err != nil {
			return nil, err
		}
		edit := &bodyv1.Edit{MessageId: m.ID[:], Text: text}
		return &bodyv1.Body{Kind: &bodyv1.Body_Edit{Edit: edit}, Expire: body.GetExpire()}, nil
	})
}

// votePatience is the time that voters get to repeat their votes for an author who has missed them.
const votePatience = 7 * 24 * time.Hour

// votesAwaitedUntil returns until when the own poll m must stay open, or 0. A result replaces the votes for everyone, and a
// recovered account lacks those between its backup and its return.
func (c *Client) votesAwaitedUntil(tx *store.Tx, m *store.Message, p content.Poll) unixms.Time {
	var recovered unixms.Time
	c.core.Keys.Read(func(s *account.State) { recovered = s.RecoveredAt() })
	if recovered <= m.SentAt {
		return 0
	}
	back := recovered // since when the account gets all votes again
	var voters []ident.AccountID
	switch peer, _ := ident.ParsePeer(m.Conversation); peer := peer.(type) {
	case ident.AccountID:
		voters = []ident.AccountID{peer}
	case ident.GroupID:
		var hasKeys bool
		voters, back, hasKeys = c.groups.MissedSince(tx, peer, m.SentAt)
		if !hasKeys {
			return c.core.NowMS().Add(votePatience)
		}
	}
	votes := conv.NewestVotes(tx, m, p)
	for _, id := range voters {
		// A vote that only the backup had may have been changed since. Its voter repeats the current one.
		v, voted := votes[id]
		current := voted && (v.At >= recovered || tx.WasSeen(id, v.Change))
		if !current && id != c.core.Me {
			return back.Add(votePatience)
		}
	}
	return 0
}

// encodePoll replaces m.Poll, if it is set, with its text and its field in the body.
func encodePoll(m *Outgoing) error {
	if m.Poll == nil {
		return nil
	}
	if m.Text != "" || m.Link != nil || len(m.Files)+len(m.Forward) > 0 {
		return fault.New(fault.Invalid, "create poll", "a poll cannot have a text, a link preview or files")
	}
	p := content.Poll{Question: strings.TrimSpace(m.Poll.Question), Multiple: m.Poll.Multiple}
	for _, option := range m.Poll.Options {
		p.Options = append(p.Options, strings.TrimSpace(option))
	}
	if err := p.Check(); err != nil {
		return err
	}
	m.Text, m.poll = p.Text(), p.Body()
	m.Poll = nil
	return nil
}

// openPoll returns the poll and the body of m, and fails unless m is an open poll.
func openPoll(op string, m *store.Message) (content.Poll, *bodyv1.Body, error) {
	body, valid := content.DecodeBody(m.Body)
	p, isPoll := content.PollOf(content.TextOf(body))
	switch {
	case m.Deleted:
		return p, nil, fault.New(fault.Invalid, op, "the message was deleted").Because(reason.MessageGone)
	case !valid || !isPoll:
		return p, nil, fault.New(fault.Invalid, op, "the message is not a poll")
	case content.TextOf(body).GetPoll().GetClosed():
		return p, nil, fault.New(fault.Invalid, op, "the poll is closed").Because(reason.PollClosed)
	}
	return p, body, nil
}

// receivedVotes returns each account's newest valid vote, unless that is a withdrawal, ordered by voter.
func receivedVotes(tx *store.Tx, m *store.Message, p content.Poll) (votes []*bodyv1.Vote) {
	for voter, v := range conv.NewestVotes(tx, m, p) {
		if v.Choices != 0 {
			votes = append(votes, &bodyv1.Vote{Voter: voter[:], Choices: v.Choices})
		}
	}
	slices.SortFunc(votes, func(a, b *bodyv1.Vote) int { return bytes.Compare(a.GetVoter(), b.GetVoter()) })
	return votes
}

// pollOf returns the poll in the text of m, or nil.
func pollOf(tx *store.Tx, m *store.Message, text *bodyv1.Text) *Poll {
	p, ok := content.PollOf(text)
	if !ok {
		return nil
	}
	out := &Poll{Question: p.Question, Multiple: p.Multiple, Closed: text.GetPoll().GetClosed()}
	votes := text.GetPoll().GetResult()
	if !out.Closed {
		votes = receivedVotes(tx, m, p)
	}
	for i, label := range p.Options {
		option := PollOption{Text: label}
		for _, v := range votes {
			if v.GetChoices()&(1<<i) != 0 {
				option.Voters = append(option.Voters, ident.AccountID(v.GetVoter()))
			}
		}
		out.Options = append(out.Options, option)
	}
	return out
}
