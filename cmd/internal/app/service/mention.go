package service

import (
	"context"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

// resolveMentions finds the members that a text of the user's mentions. chosen has the account IDs of those that the user
// has picked from a list. The result is nil unless to is a group.
func (s *Service) resolveMentions(ctx context.Context, c *client.Client, to ident.Peer, text string,
	chosen []string) (*refs.Mentions, error) {
	var picked []ident.AccountID
	for _, text := range chosen {
		id, err := ident.ParseAccountID(ident.PastedID(text))
		if err != nil {
			return nil, s.usage("{mention} %q: want the account ID of a member", text)
		}
		picked = append(picked, id)
	}
	id, ok := to.(ident.GroupID)
	if !ok || !strings.ContainsAny(text, "@＠") {
		return nil, nil
	}
	g, err := c.Group(id).Get(ctx)
	if err != nil {
		return nil, nil // sending reports it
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

// withoutNicknames returns the new text of a message with the members' own names in its mentions.
func withoutNicknames(ctx context.Context, c *client.Client, m client.Message, text string) string {
	id, err := ident.ParseGroupID(m.Conversation)
	if err != nil {
		return text
	}
	g, _ := c.Group(id).Get(ctx) // a group that is gone has no members
	return refs.ResolveMentions(text, refs.PeopleOf(ctx, c, g), m.Mentions).Text
}
