package service

import (
	"context"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
)

// SendToGroupAnyway releases the messages that wait because a restore has undone a member's removal.
func (s *Service) SendToGroupAnyway(ctx context.Context, r sessionapi.GroupRequest) (GroupChange, error) {
	return s.changeGroup(ctx, "group send-anyway", r.Group,
		func(ctx context.Context, h client.GroupHandle, g client.Group) (string, error) {
			return "this device sends to all members of " + refs.SayGroup(g) + " again", h.SendAnyway(ctx)
		})
}

// KeepMember answers a member's claim that somebody was removed before a restore.
func (s *Service) KeepMember(ctx context.Context, r sessionapi.GroupKeepRequest) (GroupChange, error) {
	return s.changeGroup(ctx, "group keep", r.Group,
		func(ctx context.Context, h client.GroupHandle, g client.Group) (string, error) {
			ids, err := s.find(s.sess.Client).Members(ctx, g, []string{r.Member})
			if err != nil {
				return "", err
			}
			return render.Printable(r.Member) + " stays in " + refs.SayGroup(g), h.Keep(ctx, ids[0])
		})
}
