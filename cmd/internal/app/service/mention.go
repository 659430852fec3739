package service

import (
	"context"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/fault"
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

// resolveMentions finds the members that a text of the user's mentions. chosen and known are those that the user means
// among namesakes. The result is nil unless to is a group.
func (s *Service) resolveMentions(ctx context.Context, c *client.Client, to ident.Peer, text string,
	chosen []string, known ...ident.AccountID) (*refs.Mentions, error) {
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
	found := refs.ResolveMentions(text, refs.PeopleOf(ctx, c, g), append(picked, known...))
	if err := checkPrivate(found); err != nil {
		return nil, err
	}
	for _, name := range found.Unclear {
		s.warn(reason.Of(reason.MentionAmbiguous, "name", name),
			"%s matches several members, so it mentions nobody", render.Printable(name))
	}
	return &found, nil
}

// mentionsAll reports whether a message mentions every member of its group. A script's text may be somebody else's, so @all
// alone counts only if the user has typed it.
func (s *Service) mentionsAll(ctx context.Context, c *client.Client, to recipient, o sessionapi.SendOptions) (bool, error) {
	const denied = "only admins and moderators can mention everybody"
	id, isGroup := to.id.(ident.GroupID)
	switch {
	case o.MentionAll && !isGroup:
		return false, s.usage("{mention_all} is for groups")
	case !o.MentionAll && (to.mentions == nil || !to.mentions.All):
		return false, nil
	}
	g, err := c.Group(id).Get(ctx)
	switch {
	case err != nil:
		return false, err
	case g.Moderates() && (o.MentionAll || o.Typed):
		return true, nil
	case o.MentionAll:
		return false, fault.New(fault.Denied, "send message", denied).Because(reason.MentionAllDenied)
	case o.Typed:
		s.warn(reason.Of(reason.MentionAllDenied), denied)
	case g.Moderates():
		s.warnInText("@all mentions everybody only with %s", s.param("mention_all"))
	}
	return false, nil
}

// withMentions returns out as the recipient gets it.
func (to recipient) withMentions(out client.Outgoing) client.Outgoing {
	out.MentionAll = to.all
	if to.mentions != nil {
		out.Text, out.Mentions = to.mentions.Text, to.mentions.Who
	}
	return out
}

// checkPrivate returns an error if a text would show a nickname to the group.
func checkPrivate(found refs.Mentions) error {
	if len(found.Private) == 0 {
		return nil
	}
	return fault.New(fault.Invalid, "mention", "%q is your nickname for several members, and would be shown to the group: "+
		"type more of it, or the member's own name", found.Private[0]).Because(reason.NicknameAmbiguous, "name", found.Private[0])
}

// pollWithoutNicknames puts the members' own names into the mentions of a poll, which notify nobody.
func pollWithoutNicknames(ctx context.Context, c *client.Client, to ident.Peer, poll *client.OutgoingPoll) error {
	id, ok := to.(ident.GroupID)
	if !ok {
		return nil
	}
	g, _ := c.Group(id).Get(ctx) // a group that is gone has no members
	people := refs.PeopleOf(ctx, c, g)
	texts := []*string{&poll.Question}
	for i := range poll.Options {
		texts = append(texts, &poll.Options[i])
	}
	for _, text := range texts {
		found := refs.ResolveMentions(*text, people, nil)
		if err := checkPrivate(found); err != nil {
			return err
		}
		*text = found.Text
	}
	return nil
}
