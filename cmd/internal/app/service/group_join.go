package service

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

// joinGrace is how long JoinGroup waits for an admin's device by default.
const joinGrace = 2 * time.Second

// JoinGroup accepts an invitation or follows a link. The group's status says whether an admin must still
// admit the account.
func (s *Service) JoinGroup(ctx context.Context, r sessionapi.GroupJoinRequest) (out view.Group, err error) {
	wait := r.Wait == "joined"
	if !wait && cmp.Or(r.Wait, "asked") != "asked" {
		return out, s.usage("{wait} %s: want asked or joined", r.Wait)
	}
	c, err := s.openForInvitation(ctx)
	if err != nil {
		return out, err
	}
	ctx, cancel := s.deadline(ctx)
	defer cancel()
	g, err := s.joinOnce(ctx, c, r.Link, wait)
	for tries := 1; tries < 3 && err == nil && g.Status == client.GroupRemoved && g.Cause == ""; tries++ {
		g, err = s.joinOnce(ctx, c, r.Link, wait) // the device has only now learned of an earlier removal
	}
	if err == nil && g.Status == client.GroupRemoved {
		err = cli.Fail("group join "+refs.SayGroup(g),
			fault.New(fault.Denied, "", "%s", cmp.Or(g.Cause, view.StatusText(g.Status))).WithReason(reason.InStored(g.Cause)),
			readmitHint(c, g))
	}
	if err != nil {
		return out, err
	}
	s.flushLater(c, "group join")
	return s.groupView(ctx, c, g), nil
}

// openForInvitation syncs if the cluster is reachable, since the invitation may have just been sent.
func (s *Service) openForInvitation(ctx context.Context) (*client.Client, error) {
	c, err := s.sess.Online(ctx)
	if err != nil {
		return nil, err
	}
	return c, s.sess.SyncWithGroups(ctx, c)
}

// joinOnce sends a join request and waits for the outcome.
func (s *Service) joinOnce(ctx context.Context, c *client.Client, ref string,
	wait bool) (client.Group, error) {
	g, err := s.requestJoin(ctx, c, ref)
	if err != nil {
		return g, err
	}
	what := "group join " + refs.SayGroup(g)
	if g.Status != client.GroupJoined {
		stop := s.ui.Waiting("asking the group's admins")
		err = c.FlushChanges(ctx)
		stop()
		if err != nil {
			return g, s.sess.WrapError(what+": the request is queued, and the next command sends it", err)
		}
	}
	g, err = s.awaitJoin(ctx, c, g, wait)
	if !errors.Is(err, context.DeadlineExceeded) {
		return g, s.sess.WrapError(what, err)
	}
	if !wait {
		return g, nil
	}
	state := ": not joined yet; the next command continues"
	if _, held := view.JoinCause(g); held {
		state = ": asked, but no admin's device has responded yet"
	}
	return g, cli.Fail(what+state, err, s.groupHint("join", g, " --wait joined --timeout 10m"))
}

// requestJoin follows a link or accepts an invitation. It does nothing for a member or an open request.
func (s *Service) requestJoin(ctx context.Context, c *client.Client, ref string) (client.Group, error) {
	if l, err := admission.ParseLink(ref); err == nil {
		return client.Group{}, cli.Fail("group join", fault.New(fault.Invalid, "", "this invitation also adds a contact"),
			"sessionctl invite accept "+l.Text())
	}
	if refs.IsGroupLink(ref) {
		defer s.ui.Waiting("looking up the link")()
		g, err := c.JoinGroup(ctx, ref)
		if errors.Is(err, fault.Denied) {
			return g, cli.Fail("group join", err, readmitHint(c, g))
		}
		return g, s.sess.WrapError("group join", err)
	}
	g, err := s.find(c).Invitation(ctx, ref)
	if err != nil {
		return g, err
	}
	if g.Status == client.GroupInvited || g.Offered() {
		if err := c.Group(g.ID).Accept(ctx); err != nil {
			return g, wrap("group join", err)
		}
		return c.Group(g.ID).Get(ctx)
	}
	switch g.Status {
	case client.GroupJoined, client.GroupWaiting, client.GroupReturning:
		return g, nil
	}
	return g, cli.Fail("group join "+refs.SayGroup(g)+": "+view.MembershipText(g),
		fault.New(fault.Denied, "", "an admin must invite this account again").
			Because(reason.GroupLinkOutdated), readmitHint(c, g))
}

// awaitJoin waits until the account is admitted or refused: until ctx ends if wait is set, otherwise briefly.
func (s *Service) awaitJoin(ctx context.Context, c *client.Client, g client.Group,
	wait bool) (client.Group, error) {
	if !wait {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, joinGrace)
		defer cancel()
	}
	defer s.ui.Waiting("waiting for an admin")()
	now, err := c.Group(g.ID).Wait(ctx, func(g client.Group) bool {
		return g.Status != client.GroupWaiting && g.Status != client.GroupReturning
	})
	if now.ID == (ident.GroupID{}) {
		now = g
	}
	if err == nil && wait && now.Status != client.GroupJoined && now.Status != client.GroupRemoved {
		err = fault.New(fault.Denied, "", "%s", view.StatusText(now.Status))
	}
	return now, err
}

// readmitHint returns the command with which an admin admits an account that links do not admit.
func readmitHint(c *client.Client, g client.Group) string {
	return "sessionctl group add " + render.Quote(cmp.Or(g.Name, "GROUP")) + " " + c.Account().ID.String() +
		"   # for an admin to run; the ID is yours"
}

// DeclineInvitation declines an invitation to a group and notifies its sender.
func (s *Service) DeclineInvitation(ctx context.Context,
	r sessionapi.GroupRequest) (out Change[sessionapi.GroupDeclined], err error) {
	c, err := s.openForInvitation(ctx)
	if err != nil {
		return out, err
	}
	g, err := s.find(c).Invitation(ctx, r.Group)
	if err != nil {
		return out, err
	}
	if err := c.Group(g.ID).Decline(ctx); err != nil {
		if g.Status == client.GroupJoined {
			return out, cli.Fail("group decline", err, s.groupHint("leave", g, ""))
		}
		return out, wrap("group decline", err)
	}
	s.flushLater(c, "group decline")
	return changed(sessionapi.GroupDeclined{GroupID: g.ID.String()}, "declined the invitation to %s",
		refs.SayGroup(g))
}
