package webui

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/fault"
)

// serverUser is a row of the page Server.
type serverUser struct {
	sessionapi.StewardUser
	Title  string // the name, or else the label
	Joined time.Time
	Avatar avatar
}

// userList is the beginning of the list of users.
type userList struct {
	Users        []serverUser
	More, Listed bool
	Err          error
}

func (p *page) describeUser(u sessionapi.StewardUser) serverUser {
	row := serverUser{StewardUser: u, Title: cmp.Or(u.Name, u.Label), Joined: time.UnixMilli(u.JoinedAt), Avatar: avatar{Icon: "person"}}
	if u.AccountID != "" {
		row.Avatar = p.Avatar(u.AccountID, u.Name)
	}
	return row
}

// ServerUsers returns the users that match the page's search. Without one, it omits those whom the admin has revoked.
func (p *page) ServerUsers() userList {
	s := &p.steward
	s.mu.Lock()
	list, rows := userList{Listed: s.rows != nil, Err: s.usersErr}, slices.Clone(s.rows)
	s.mu.Unlock()
	for _, u := range rows {
		if p.UserSearch == "" && u.Revoked && !u.Undoable || !u.Matches(p.UserSearch) {
			continue
		}
		if len(list.Users) == memberPage*(1+p.UserPages) {
			list.More = true
			break
		}
		list.Users = append(list.Users, p.describeUser(u))
	}
	return list
}

// find returns the first user that matches. Errors: NotFound.
func (s *stewardship) find(match func(sessionapi.StewardUser) bool) (client.ClusterUser, sessionapi.StewardUser, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := slices.IndexFunc(s.rows, match)
	if at < 0 {
		return client.ClusterUser{}, sessionapi.StewardUser{}, fault.NotFound
	}
	return s.users[at], s.rows[at], nil
}

// ServerUser returns the user with an ID.
func (p *page) ServerUser(id string) (serverUser, error) {
	_, row, err := p.steward.find(func(u sessionapi.StewardUser) bool { return u.ID == id })
	return p.describeUser(row), err
}

// replace stores the entry that an order has changed.
func (s *stewardship) replace(u client.ClusterUser) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if at := slices.IndexFunc(s.users, func(o client.ClusterUser) bool { return o.ID == u.ID }); at >= 0 {
		s.users[at] = u
		s.rows[at].CanInvite = u.CanInvite
		s.rows[at].Revoked = u.Revoked
		s.rows[at].Undoable = u.Undoable
	}
}

// offerRemoval asks whether to remove a group's member from the server, or says why that is not possible.
func (k *call) offerRemoval() error {
	if err := k.listUsers(k.ctx); err != nil {
		return err
	}
	member := k.args.Get("member")
	_, row, err := k.steward.find(func(u sessionapi.StewardUser) bool { return u.AccountID == member })
	switch {
	case err != nil:
		k.showDialog("user-unknown", url.Values{"member": {member}})
	case row.Revoked || row.Steward:
		k.showDialog("user", url.Values{"id": {row.ID}})
	default:
		k.showDialog("user-remove", url.Values{"id": {row.ID}})
	}
	return nil
}

// order returns the action that gives an order about the user with the argument "id", and shows the message done.
func order(give func(client.StewardHandle, context.Context, client.ClusterUser) (client.ClusterUser, error),
	done string) func(*call) error {
	return func(k *call) error {
		u, row, err := k.steward.find(func(u sessionapi.StewardUser) bool { return u.ID == k.args.Get("id") })
		if err != nil {
			return err
		}
		u, err = give(k.c.Steward(), k.ctx, u)
		k.steward.wake(err != nil) // the entry may be outdated
		if err != nil {
			return err
		}
		k.steward.replace(u)
		k.toast(k.T(done, "name", cmp.Or(row.Name, row.Label)))
		return nil
	}
}

func setCanInvite(can bool) func(client.StewardHandle, context.Context, client.ClusterUser) (client.ClusterUser, error) {
	return func(h client.StewardHandle, ctx context.Context, u client.ClusterUser) (client.ClusterUser, error) {
		return h.SetCanInvite(ctx, u, can)
	}
}

// removeFromGroupsToo removes the member from the groups that are ticked in the form. One that fails does not stop the others.
func (k *call) removeFromGroupsToo() (failure error) {
	k.args.Set("revoke_links", "1")
	for _, group := range k.args["group"] {
		k.args.Set("group", group)
		failure = cmp.Or(failure, k.removeMember())
	}
	return failure
}
