package service

import (
	"context"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

// Mentionable returns the other members of a group, with their names.
func (s *Service) Mentionable(ctx context.Context, r sessionapi.GroupRequest) ([]refs.Named, error) {
	g, err := s.ShowGroup(ctx, r)
	if err != nil {
		return nil, err
	}
	c := s.sess.Client
	people := refs.PeopleOf(ctx, c, client.Group{Members: g.Members})
	return slices.DeleteFunc(people, func(p refs.Named) bool { return p.ID == c.Account().ID }), nil
}

// resolveMentions finds the members that a text of the user's mentions. chosen names those that the user means among
// namesakes. The result is nil unless to is a group.
func (s *Service) resolveMentions(ctx context.Context, c *client.Client, to ident.Peer, text string,
	chosen []string) (*refs.Mentions, error) {
	id, ok := to.(ident.GroupID)
	if !ok || !strings.ContainsAny(text, "@＠") {
		return nil, nil
	}
	g, err := c.Group(id).Get(ctx)
	if err != nil {
		return nil, nil // sending reports it
	}
	picked, err := s.find(c).Members(ctx, g, chosen)
	if err != nil {
		return nil, err
	}
	found := refs.ResolveMentions(text, refs.PeopleOf(ctx, c, g), picked)
	for _, name := range found.Unclear {
		s.warn(reason.Of(reason.MentionAmbiguous, "name", name),
			"%s matches several members, so it mentions nobody", render.Printable(name))
	}
	return &found, nil
}

// withMentions returns out as the recipient gets it.
func (to recipient) withMentions(out client.Outgoing) client.Outgoing {
	if to.mentions != nil {
		out.Text, out.Mentions = to.mentions.Text, to.mentions.Who
	}
	return out
}

// withoutNicknames puts the members' own names into the mentions of texts that notify nobody, if conversation is a group.
func withoutNicknames(ctx context.Context, c *client.Client, conversation string, chosen []ident.AccountID, texts ...*string) {
	id, err := ident.ParseGroupID(conversation)
	if err != nil {
		return
	}
	g, _ := c.Group(id).Get(ctx) // a group that is gone has no members
	people := refs.PeopleOf(ctx, c, g)
	for _, text := range texts {
		*text = refs.ResolveMentions(*text, people, chosen).Text
	}
}

// pollWithoutNicknames is withoutNicknames for a poll.
func pollWithoutNicknames(ctx context.Context, c *client.Client, to ident.Peer, poll *client.OutgoingPoll) {
	texts := []*string{&poll.Question}
	for i := range poll.Options {
		texts = append(texts, &poll.Options[i])
	}
	withoutNicknames(ctx, c, to.String(), nil, texts...)
}
