package service

import (
	"context"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// checkAdmitted fails if peer is a group that an admin must first admit this account to, move, or answer about.
func (s *Service) checkAdmitted(ctx context.Context, c *client.Client, peer ident.Peer) error {
	id, ok := peer.(ident.GroupID)
	if !ok {
		return nil
	}
	if _, waits := awaitsAdmin(ctx, c, id); !waits {
		return nil
	}
	if err := s.sess.SyncWithGroups(ctx, c); err != nil { // an admin may have answered since the last command
		return err
	}
	g, waits := awaitsAdmin(ctx, c, id)
	if !waits {
		return nil
	}
	if len(g.Revived) > 0 && g.Stranded == nil {
		return cli.Fail("send to "+refs.SayGroup(g)+": queued until an admin answers",
			fault.New(fault.Unavailable, "", "%s", view.RevivedText(refs.NamesIn(ctx, c, g.ID)(g.Revived[0]))),
			s.groupHint("send-anyway", g, ""))
	}
	if g.Stranded != nil {
		return cli.Fail("send to "+refs.SayGroup(g)+": queued until the group is on the new cluster",
			fault.New(fault.Unavailable, "", "%s", view.StrandedText(g)), s.groupHint("show", g, ""))
	}
	return cli.Fail("send to "+refs.SayGroup(g)+": queued until an admin lets this account in",
		fault.New(fault.Unavailable, "", "%s", view.StatusText(g.Status)),
		s.groupHint("join", g, " --wait joined --timeout 10m"))
}

func awaitsAdmin(ctx context.Context, c *client.Client, id ident.GroupID) (client.Group, bool) {
	g, err := c.Group(id).Get(ctx)
	if g.Stranded != nil || len(g.Revived) > 0 && g.Role != client.RoleAdmin { // an admin repeats the removal
		return g, true
	}
	_, held := view.JoinCause(g)
	return g, err == nil && held && (g.Status == client.GroupWaiting || g.Status == client.GroupReturning)
}
