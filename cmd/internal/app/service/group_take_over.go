package service

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
)

// TakeOverGroup announces that this account becomes the admin of a group whose admins are gone, or continues a stranded one.
func (s *Service) TakeOverGroup(ctx context.Context, r sessionapi.GroupRequest) (GroupChange, error) {
	return s.changeGroup(ctx, "group take-over", r.Group,
		func(ctx context.Context, h client.GroupHandle, g client.Group) (string, error) {
			err := h.TakeOver(ctx)
			if errors.Is(err, context.DeadlineExceeded) { // the announcement may not be queued
				err = cli.Fail("group take-over: the cluster did not answer in time", err, s.groupHint("take-over", g, ""))
			}
			if err != nil {
				return "", err
			}
			if g.Stranded != nil {
				return refs.SayGroup(g) + " continues on this cluster, and its members are invited", nil
			}
			now, err := h.Get(ctx)
			if err != nil || now.TakeOver == nil {
				return "the members of " + refs.SayGroup(g) + " are told that you take over", err
			}
			return "you take over " + refs.SayGroup(g) + " on " + render.Day(now.TakeOver.At, s.now()) +
				", unless an admin returns. Go online with this device in the week after that", nil
		})
}
