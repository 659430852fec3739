package service

import (
	"context"
	"slices"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// CreatePoll sends a poll. Its result is that of Send.
func (s *Service) CreatePoll(ctx context.Context, r sessionapi.PollCreateRequest) ([]Sent, error) {
	send := sessionapi.SendRequest{To: []string{r.Peer}, SendOptions: sessionapi.SendOptions{ID: r.ID, Wait: r.Wait}}
	return s.send(ctx, send, &client.OutgoingPoll{Question: r.Question, Options: r.Options, Multiple: r.Multiple})
}

// Vote replaces the account's vote in a poll.
func (s *Service) Vote(ctx context.Context, r sessionapi.PollVoteRequest) (client.Message, error) {
	var indexes []int
	for _, n := range r.Options {
		if n < 1 {
			return client.Message{}, cli.Usage("poll vote: option %d: options count from 1", n)
		}
		indexes = append(indexes, n-1)
	}
	return s.changeMessage(ctx, "poll vote", r.Message, refs.Finder.Message,
		func(h client.MessageHandle, ctx context.Context) (client.Message, error) {
			return h.Vote(ctx, indexes...)
		})
}

// ToggledVote returns the request for a voter who selects an option of the poll m, by its index. Selecting an option
// again takes it back.
func ToggledVote(m client.Message, voter ident.AccountID, option int) sessionapi.PollVoteRequest {
	r := sessionapi.PollVoteRequest{Message: m.Ref().String()}
	chosen := m.Poll.Choices(voter)
	for _, i := range chosen {
		if m.Poll.Multiple && i != option {
			r.Options = append(r.Options, i+1)
		}
	}
	if !slices.Contains(chosen, option) {
		r.Options = append(r.Options, option+1)
	}
	return r
}

// ClosePoll ends one of the account's polls. It fails while the device is offline, because the result would lack the
// votes that wait on the nodes.
func (s *Service) ClosePoll(ctx context.Context, r sessionapi.MessageRequest) (client.Message, error) {
	s.focusOnMessage(r.Message)
	c, err := s.sess.Online(ctx)
	if err != nil {
		return client.Message{}, err
	}
	fetching, cancel := s.deadline(ctx)
	defer cancel()
	if err := s.sess.SyncToHeads(fetching, c); err != nil {
		return client.Message{}, s.sess.WrapError("poll close: fetch the votes", err)
	}
	return s.changeMessage(ctx, "poll close", r.Message, refs.Finder.OwnMessage, client.MessageHandle.ClosePoll)
}

// ShowPoll returns a message that is a poll.
func (s *Service) ShowPoll(ctx context.Context, r sessionapi.MessageRequest) (client.Message, error) {
	s.focusOnMessage(r.Message)
	c, err := s.sess.OpenCached(ctx)
	if err != nil {
		return client.Message{}, err
	}
	m, err := s.find(c).Message(ctx, r.Message)
	if err == nil && m.Poll == nil {
		return client.Message{}, cli.Fail("poll show", fault.New(fault.Invalid, "", "message %s is not a poll", m.ID.Short()))
	}
	return m, err
}

// forwardedText returns what forwarding m sends besides its files. A poll becomes a new one, without votes.
func forwardedText(m client.Message) client.Outgoing {
	if m.Poll == nil || len(m.Attachments) > 0 {
		return client.Outgoing{Text: m.Text}
	}
	poll := &client.OutgoingPoll{Question: m.Poll.Question, Multiple: m.Poll.Multiple}
	for _, o := range m.Poll.Options {
		poll.Options = append(poll.Options, o.Text)
	}
	return client.Outgoing{Poll: poll}
}
