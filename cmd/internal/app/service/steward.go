package service

import (
	"cmp"
	"context"
	"slices"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
)

func stewardMethods() []*Method {
	user := change(document("steward.user", itself[sessionapi.StewardUser]))
	return []*Method{
		method("steward.status", (*Service).StewardStatus, document("steward.status", itself[sessionapi.StewardStatus]),
			"Show the cluster's problems, its free space and its last backup"),
		method("steward.users", (*Service).StewardUsers, document("steward.users", itself[sessionapi.StewardUsers]),
			"List the cluster's users"),
		method("steward.revoke", (*Service).RevokeUser, user, "Remove a user from the cluster"),
		method("steward.readmit", (*Service).ReadmitUser, user, "Undo a steward's removal of a user"),
		method("steward.can-invite", (*Service).SetCanInvite, user, "Let a user invite others, or end that"),
	}
}

// StewardStatus asks a node for the state of the cluster.
func (s *Service) StewardStatus(ctx context.Context, _ sessionapi.NoParams) (sessionapi.StewardStatus, error) {
	c, err := s.sess.OnlineToSend(ctx)
	if err != nil {
		return sessionapi.StewardStatus{}, err
	}
	ctx, cancel := s.deadline(ctx)
	defer cancel()
	state, err := c.Steward().State(ctx)
	return sessionapi.StewardStatusOf(state), s.sess.WrapError("ask the cluster", err)
}

// clusterUsers lists the users after it has tried to fetch the newest pseudonyms.
func (s *Service) clusterUsers(ctx context.Context) (*client.Client, []client.ClusterUser, error) {
	c, err := s.sess.OpenCached(ctx)
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := s.deadline(ctx)
	defer cancel()
	users, err := c.Steward().Users(ctx)
	return c, users, s.sess.WrapError("list users", err)
}

// StewardUsers lists the cluster's users.
func (s *Service) StewardUsers(ctx context.Context, r sessionapi.StewardUsersRequest) (sessionapi.StewardUsers, error) {
	c, users, err := s.clusterUsers(ctx)
	if err != nil {
		return sessionapi.StewardUsers{}, err
	}
	rows := slices.DeleteFunc(sessionapi.StewardUsersOf(users, refs.Names(ctx, c)), func(u sessionapi.StewardUser) bool {
		return u.Revoked && !u.Undoable && !r.All || !u.Matches(r.Search)
	})
	return sessionapi.StewardUsers{Users: rows}, nil
}

// RevokeUser removes a user from the cluster.
func (s *Service) RevokeUser(ctx context.Context, r sessionapi.StewardOrderRequest) (Change[sessionapi.StewardUser], error) {
	return s.order(ctx, r.User, client.StewardHandle.Revoke, "is removed from the cluster")
}

// ReadmitUser undoes RevokeUser.
func (s *Service) ReadmitUser(ctx context.Context, r sessionapi.StewardOrderRequest) (Change[sessionapi.StewardUser], error) {
	return s.order(ctx, r.User, client.StewardHandle.Readmit, "is admitted")
}

// SetCanInvite lets a user invite others, or ends that.
func (s *Service) SetCanInvite(ctx context.Context, r sessionapi.StewardCanInviteRequest) (Change[sessionapi.StewardUser], error) {
	result := "may invite others"
	if r.Off {
		result = "no longer has the right to invite"
	}
	return s.order(ctx, r.User, func(h client.StewardHandle, ctx context.Context, u client.ClusterUser) (client.ClusterUser, error) {
		return h.SetCanInvite(ctx, u, !r.Off)
	}, result)
}

func (s *Service) order(ctx context.Context, typed string,
	give func(client.StewardHandle, context.Context, client.ClusterUser) (client.ClusterUser, error),
	result string) (out Change[sessionapi.StewardUser], err error) {
	c, users, err := s.clusterUsers(ctx)
	if err != nil {
		return out, err
	}
	at, err := s.find(c).ClusterUser(ctx, users, typed)
	if err != nil {
		return out, err
	}
	within, cancel := s.deadline(ctx)
	defer cancel()
	if users[at], err = give(c.Steward(), within, users[at]); err != nil {
		return out, s.sess.WrapError("change user", err)
	}
	u := sessionapi.StewardUsersOf(users, refs.Names(ctx, c))[at]
	return changed(u, "%s (user %s) %s", cmp.Or(u.Name, u.Label), u.ID, result)
}
