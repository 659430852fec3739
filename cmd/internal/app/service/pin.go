package service

import (
	"context"
	"fmt"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

// PinMessage pins a message for all members of its group.
func (s *Service) PinMessage(ctx context.Context, r sessionapi.MessageRequest) (client.Message, error) {
	m, err := s.changeMessage(ctx, "group pin", r.Message, refs.Finder.Message, client.MessageHandle.Pin)
	if group, notGroup := ident.ParseGroupID(m.Conversation); err == nil && notGroup == nil {
		s.warnOfUnseenPin(ctx, group, m)
	}
	return m, err
}

// warnOfUnseenPin lists the members who will not see a message that was just pinned.
func (s *Service) warnOfUnseenPin(ctx context.Context, group ident.GroupID, m client.Message) {
	const maxNames = 5
	c := s.sess.Client
	late, _ := c.Message(m.Ref()).Latecomers(ctx) // the pin stands anyway
	var names []string
	for _, id := range late[:min(len(late), maxNames)] {
		names = append(names, memberName(ctx, c, group, id))
	}
	if len(late) > maxNames {
		names = append(names, fmt.Sprintf("+%d", len(late)-maxNames))
	}
	switch list := strings.Join(names, ", "); {
	case len(late) > 0:
		s.warn(reason.Of(reason.PinAfterJoins, "names", list),
			"these members joined later and may not see it, unless you send it again: %s", list)
	case m.Disappears:
		s.warn(reason.Of(reason.PinDisappears), "it disappears, so links do not pass it on to newcomers")
	default:
		s.warn(reason.Of(reason.PinForNewcomers), "newcomers will see it only if they get earlier messages, as by a link with --history")
	}
}

func memberName(ctx context.Context, c *client.Client, group ident.Peer, id ident.AccountID) string {
	who, _ := c.Conversation(group).Person(ctx, id) // on failure it has only the ID
	return render.Printable(refs.ContactName(who))
}

// UnpinMessage unpins a message.
func (s *Service) UnpinMessage(ctx context.Context, r sessionapi.MessageRequest) (client.Message, error) {
	return s.changeMessage(ctx, "group unpin", r.Message, refs.Finder.Message, client.MessageHandle.Unpin)
}

// PinnedMessages returns a group's pinned messages, most recently pinned first.
func (s *Service) PinnedMessages(ctx context.Context, r sessionapi.GroupRequest) ([]client.Message, error) {
	g, err := s.ShowGroup(ctx, r)
	if err != nil {
		return nil, err
	}
	return s.sess.Client.Conversation(g.ID).Pinned(ctx)
}
