package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// GroupChange is the result of changing a group.
type GroupChange = Change[view.Group]

// GroupList is a selection of the account's groups.
type GroupList struct {
	Groups []client.Group
	Total  int // including those that were left out
	Called func(ident.AccountID) string
}

// ListGroups returns the account's groups and invitations.
func (s *Service) ListGroups(ctx context.Context, r sessionapi.GroupListRequest) (out GroupList, err error) {
	c, err := s.sess.OpenCached(ctx)
	if err != nil {
		return out, err
	}
	all, err := c.Groups(ctx)
	out = GroupList{Total: len(all), Called: refs.Names(context.WithoutCancel(ctx), c)}
	out.Groups = slices.DeleteFunc(all, func(g client.Group) bool { return !r.All && refs.IsOver(g.Status) })
	for _, g := range out.Groups {
		s.hideLinks(g)
	}
	return out, err
}

// ShowGroup returns one group.
func (s *Service) ShowGroup(ctx context.Context, r sessionapi.GroupRequest) (view.Group, error) {
	s.focusOnGroup(r.Group)
	c, err := s.sess.OpenCached(ctx)
	if err != nil {
		return view.Group{}, err
	}
	g, err := s.find(c).Group(ctx, r.Group)
	s.hideLinks(g)
	return s.groupView(ctx, c, g), err
}

// hideLinks erases the secret of each link for a restricted token, whose holder could otherwise admit members.
func (s *Service) hideLinks(g client.Group) {
	if restricted(s.token) {
		for i := range g.Links {
			g.Links[i].Link = ""
		}
	}
}

func (s *Service) groupView(ctx context.Context, c *client.Client, g client.Group) view.Group {
	return view.Group{Group: g, Me: c.Account().ID, Command: s.hint("group"),
		Called: refs.NamesIn(context.WithoutCancel(ctx), c, g.ID)}
}

// groupHint returns the command "group VERB NAME", followed by rest.
func (s *Service) groupHint(verb string, g client.Group, rest string) string {
	return s.hint("group " + verb + " " + render.Quote(refs.GroupArg(g)) + rest)
}

// groupAction changes a group and returns a summary.
type groupAction func(ctx context.Context, h client.GroupHandle, g client.Group) (summary string, err error)

// changeGroup syncs first, because permissions depend on the changes of others, and then applies do.
func (s *Service) changeGroup(ctx context.Context, what, name string, do groupAction) (GroupChange, error) {
	s.focusOnGroup(name)
	c, err := s.sess.OpenSynced(ctx)
	if err != nil {
		return GroupChange{}, err
	}
	g, err := s.find(c).Group(ctx, name)
	if err != nil {
		return GroupChange{}, err
	}
	limited, cancel := s.deadline(ctx)
	defer cancel()
	stop := s.ui.Waiting("changing the group")
	summary, err := do(limited, c.Group(g.ID), g)
	stop()
	if err != nil {
		return GroupChange{}, s.groupError(what, g, err)
	}
	s.flushLater(c, what)
	return s.groupChange(ctx, c, g.ID, summary)
}

func (s *Service) groupChange(ctx context.Context, c *client.Client, id ident.GroupID,
	summary string) (GroupChange, error) {
	g, err := c.Group(id).Get(context.WithoutCancel(ctx))
	return GroupChange{s.groupView(ctx, c, g), summary}, err
}

func (s *Service) groupError(what string, g client.Group, err error) error {
	_, described := errors.AsType[*cli.Error](err)
	switch {
	case described:
		return err
	case errors.Is(err, context.DeadlineExceeded):
		return session.NetworkError(what+": the change is queued, and the next command sends it", err,
			s.groupHint("show", g, ""))
	case errors.Is(err, fault.Denied):
		return cli.Fail(what, err, s.groupHint("show", g, "   # lists the admins"))
	}
	return s.sess.WrapError(what, err)
}

// CreateGroup creates a group with this account as its admin, and invites the members. If only the
// invitations fail, it returns the group as well as an error.
func (s *Service) CreateGroup(ctx context.Context,
	r sessionapi.GroupCreateRequest) (out GroupChange, err error) {
	info, form, err := s.parseGroupCreate(r)
	if err != nil {
		return out, err
	}
	c, err := s.sess.Online(ctx)
	if err != nil {
		return out, err
	}
	ctx, cancel := s.deadline(ctx)
	defer cancel()
	ids, err := refs.List(ctx, s.find(c), r.Members, s.find(c).Account)
	if err != nil {
		return out, err
	}
	var deleted error
	var lookup sync.WaitGroup
	lookup.Go(func() { ids, deleted = s.withoutDeleted(ctx, c, ids) })
	defer s.ui.Waiting("creating the group")()
	g, err := c.CreateGroup(ctx, info, form)
	lookup.Wait()
	if err != nil {
		return out, s.sess.WrapError("group create", err)
	}
	summary := "created " + refs.SayGroup(g) + ", with you as its admin"
	if len(ids) > 0 {
		if err := c.Group(g.ID).Add(ctx, 0, ids...); err != nil {
			out, _ = s.groupChange(ctx, c, g.ID, summary)
			members := ""
			for _, name := range r.Members {
				members += " " + render.Quote(name)
			}
			return out, &cli.Error{What: "group create: the members were not invited", Cause: err,
				Code: cli.Describe(err).Code, Exit: cli.ExitPartly, Try: []string{s.groupHint("add", g, members)}}
		}
		summary = "created " + refs.SayGroup(g) + "; " + invitedText(len(ids))
	}
	s.flushLater(c, "group create")
	out, err = s.groupChange(ctx, c, g.ID, summary)
	return out, cmp.Or(err, s.partlyInvited(ctx, "group create", deleted))
}

func (s *Service) parseGroupCreate(r sessionapi.GroupCreateRequest) (
	info client.GroupInfo, form client.GroupForm, err error) {
	info, form = client.GroupInfo{Name: &r.Name, AdminsOnly: &r.AdminsOnly}, client.GroupShared
	switch {
	case r.Name == "":
		return info, form, cli.Usage("group create: the name is empty")
	case r.Public && r.OwnKeys:
		return info, form, s.usage("group create: {public} implies {own_keys}; leave out {own_keys}")
	case r.Public:
		form = client.GroupPublic
	case r.OwnKeys:
		form = client.GroupOwnKeys
	}
	if r.Describe != "" {
		info.Description = &r.Describe
	}
	if r.Expire != "" {
		info.Timer = new(client.Timer)
		*info.Timer, err = parseGroupTimer(r.Expire)
	}
	return info, form, err
}

func invitedText(n int) string {
	if n == 1 {
		return "1 person is invited"
	}
	return fmt.Sprintf("%d people are invited", n)
}

// setGroupInfo applies info. The summary is the group's name followed by suffix.
func (s *Service) setGroupInfo(ctx context.Context, what, name, suffix string,
	info client.GroupInfo) (GroupChange, error) {
	return s.changeGroup(ctx, what, name,
		func(ctx context.Context, h client.GroupHandle, g client.Group) (string, error) {
			return refs.SayGroup(g) + suffix, h.SetInfo(ctx, info)
		})
}

// RenameGroup changes a group's name.
func (s *Service) RenameGroup(ctx context.Context, r sessionapi.GroupRenameRequest) (GroupChange, error) {
	if r.Name == "" {
		return GroupChange{}, cli.Usage("group rename: the name is empty")
	}
	return s.setGroupInfo(ctx, "group rename", r.Group, " is now #"+r.Name, client.GroupInfo{Name: &r.Name})
}

// DescribeGroup sets a group's description.
func (s *Service) DescribeGroup(ctx context.Context, r sessionapi.GroupDescribeRequest) (GroupChange, error) {
	return s.setGroupInfo(ctx, "group describe", r.Group, " has a new description",
		client.GroupInfo{Description: &r.Text})
}

// SetGroupTimer sets a group's timer for disappearing messages.
func (s *Service) SetGroupTimer(ctx context.Context, r sessionapi.GroupExpireRequest) (GroupChange, error) {
	t, err := parseGroupTimer(r.Timer)
	if err != nil {
		return GroupChange{}, err
	}
	return s.setGroupInfo(ctx, "group expire", r.Group, ": new messages disappear: "+sessionapi.FormatTimer(t),
		client.GroupInfo{Timer: &t})
}

// SetGroupPosting sets who can post in a group.
func (s *Service) SetGroupPosting(ctx context.Context, r sessionapi.GroupPostingRequest) (GroupChange, error) {
	var suffix string
	switch r.Who {
	case "admins":
		suffix = ": only admins and moderators can post"
	case "all":
		suffix = ": everyone can post"
	default:
		return GroupChange{}, cli.Usage("group posting: got %q, want admins or all", r.Who)
	}
	return s.setGroupInfo(ctx, "group posting", r.Group, suffix, client.GroupInfo{AdminsOnly: new(r.Who == "admins")})
}

// SetGroupPicture sets or removes a group's picture.
func (s *Service) SetGroupPicture(ctx context.Context,
	r sessionapi.GroupPictureRequest) (GroupChange, error) {
	picture, err := s.thumbnail("group picture", r.AvatarRequest)
	if err != nil {
		return GroupChange{}, err
	}
	suffix := " has a picture"
	if r.None {
		picture, suffix = []byte{}, " no longer has a picture"
	}
	return s.setGroupInfo(ctx, "group picture", r.Group, suffix, client.GroupInfo{Picture: &picture})
}

// RekeyGroup gives all members new keys.
func (s *Service) RekeyGroup(ctx context.Context, r sessionapi.GroupRequest) (GroupChange, error) {
	return s.changeGroup(ctx, "group rekey", r.Group,
		func(ctx context.Context, h client.GroupHandle, g client.Group) (string, error) {
			return refs.SayGroup(g) + " has new keys", h.Rekey(ctx)
		})
}

// ClearGroupMailbox deletes a group's messages from the nodes, if the user agrees.
func (s *Service) ClearGroupMailbox(ctx context.Context, r sessionapi.GroupRequest) (GroupChange, error) {
	s.focusOnGroup(r.Group)
	c, err := s.sess.OpenSynced(ctx)
	if err != nil {
		return GroupChange{}, err
	}
	g, err := s.find(c).Group(ctx, r.Group)
	if err != nil {
		return GroupChange{}, err
	}
	if g.Role == client.RoleAdmin { // others are refused without a question
		question := "Clear the mailbox of " + refs.SayGroup(g) + "? Members lose the messages that they have not fetched."
		if err := s.ui.Permit(question); err != nil {
			return GroupChange{}, err
		}
	}
	return s.changeGroup(ctx, "group clear-mailbox", g.ID.String(),
		func(ctx context.Context, h client.GroupHandle, g client.Group) (string, error) {
			err := h.ClearMailbox(ctx)
			if errors.Is(err, context.DeadlineExceeded) { // unlike a change, it is not queued
				err = cli.Fail("group clear-mailbox: some messages may be left", err, s.groupHint("clear-mailbox", g, ""))
			}
			return "the mailbox of " + refs.SayGroup(g) + " is empty", err
		})
}

// LeaveGroup leaves a group. Its only admin must first promote someone or disband it.
func (s *Service) LeaveGroup(ctx context.Context, r sessionapi.GroupRequest) (GroupChange, error) {
	links, err := s.linksOf(ctx, r.Group)
	if err != nil {
		return GroupChange{}, err
	}
	if len(links) > 0 {
		s.warnInText("leaving ends the %s that you made to this group", render.Count(len(links), "open link"))
		if err := s.ui.Agree("Leave it?"); err != nil {
			return GroupChange{}, err
		}
	}
	return s.changeGroup(ctx, "group leave", r.Group,
		func(ctx context.Context, h client.GroupHandle, g client.Group) (string, error) {
			err := h.Leave(ctx)
			if !errors.Is(err, fault.Denied) || g.Role != client.RoleAdmin {
				return "you left " + refs.SayGroup(g), err
			}
			c := s.sess.Client
			var try []string
			for _, m := range g.Members {
				if m.Account != c.Account().ID && m.Status == "member" {
					name := render.Printable(refs.Shown(m.Name, m.Namesake, m.Account))
					try = append(try, s.groupHint("promote", g, " "+m.Account.String()+"   # "+name))
					break
				}
			}
			return "", cli.Fail("group leave", err, append(try, s.groupHint("disband", g, ""))...)
		})
}

// DisbandGroup ends a group for all members, after a confirmation.
func (s *Service) DisbandGroup(ctx context.Context, r sessionapi.GroupRequest) (GroupChange, error) {
	s.focusOnGroup(r.Group)
	c, err := s.sess.OpenSynced(ctx)
	if err != nil {
		return GroupChange{}, err
	}
	g, err := s.find(c).Group(ctx, r.Group)
	if err != nil {
		return GroupChange{}, err
	}
	name := render.Printable(g.Name)
	if err := s.ui.Confirm(fmt.Sprintf("This ends %s for its %s. Type %q to continue", refs.SayGroup(g),
		render.Count(view.CountMembers(g.Members), "member"), name), name); err != nil {
		return GroupChange{}, err
	}
	return s.changeGroup(ctx, "group disband", g.ID.String(),
		func(ctx context.Context, h client.GroupHandle, g client.Group) (string, error) {
			return refs.SayGroup(g) + " is disbanded", h.Disband(ctx)
		})
}
