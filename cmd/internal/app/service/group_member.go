package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// AddMembers invites people to a group, and can wait until they have joined.
func (s *Service) AddMembers(ctx context.Context, r sessionapi.GroupAddRequest) (GroupChange, error) {
	wait := r.Wait == "joined"
	if !wait && cmp.Or(r.Wait, "invited") != "invited" {
		return GroupChange{}, s.usage("{wait} %s: want invited or joined", r.Wait)
	}
	var deleted error
	out, err := s.changeGroup(ctx, "group add", r.Group,
		func(ctx context.Context, h client.GroupHandle, g client.Group) (string, error) {
			ids, err := s.find(s.sess.Client).Members(ctx, g, r.Members)
			if err != nil {
				return "", err
			}
			if ids, deleted = s.withoutDeleted(ctx, s.sess.Client, ids); len(ids) == 0 && deleted != nil {
				return "", deleted
			}
			err = h.Add(ctx, r.History, ids...)
			if !wait || err != nil && !errors.Is(err, fault.Exists) {
				return invitedText(len(ids)) + " to " + refs.SayGroup(g), err
			}
			_, err = h.Wait(ctx, func(g client.Group) bool { return hasMembers(g, ids) })
			if errors.Is(err, context.DeadlineExceeded) {
				return "", cli.Fail("group add: invited, but not all have joined; their devices must be online",
					err, s.groupHint("show", g, ""))
			}
			return render.Count(len(ids), "member") + " joined " + refs.SayGroup(g), err
		})
	if err != nil {
		return out, err
	}
	return out, s.partlyInvited(ctx, "group add", deleted)
}

func hasMembers(g client.Group, ids []ident.AccountID) bool {
	joined := map[ident.AccountID]bool{}
	for _, m := range g.Members {
		joined[m.Account] = m.Status == "member"
	}
	return !slices.ContainsFunc(ids, func(id ident.AccountID) bool { return !joined[id] })
}

// RemoveMembers removes members or withdraws invitations. The remaining members get new keys. The links that the removed
// members made are revoked, because they could return by them.
func (s *Service) RemoveMembers(ctx context.Context, r sessionapi.GroupRemoveRequest) (GroupChange, error) {
	if r.RevokeLinks && r.KeepLinks {
		return GroupChange{}, s.usage("group remove: want either {revoke_links} or {keep_links}")
	}
	links, err := s.linksOf(ctx, r.Group, r.Members...)
	if err != nil {
		return GroupChange{}, err
	}
	return s.changeGroup(ctx, "group remove", r.Group,
		func(ctx context.Context, h client.GroupHandle, g client.Group) (string, error) {
			ids, err := s.find(s.sess.Client).Members(ctx, g, r.Members)
			if err != nil {
				return "", err
			}
			who, state, remove := fmt.Sprintf("%d people are", len(ids)), "removed from", h.Remove
			if len(ids) == 1 {
				who = r.Members[0] + " is"
			}
			if r.Ban {
				state, remove = "banned from", h.Ban
			}
			summary := who + " " + state + " " + refs.SayGroup(g)
			if err := remove(ctx, ids...); err != nil {
				return "", err
			}
			kept := len(g.Links)
			switch {
			case len(links) == 0:
			case !r.KeepLinks:
				if err := s.revokeLinks(ctx, h, links); err != nil {
					return "", fmt.Errorf("%s, but their links are not revoked: %w", summary, err)
				}
				summary += "; " + render.Count(len(links), "link") + " of theirs revoked"
				kept -= len(links)
			case g.Form != client.GroupPublic:
				summary += "; their links stay open: " + s.groupHint("link list", g, "")
			}
			if g.Form == client.GroupPublic && kept > 0 {
				summary += "; they can still read it until you revoke its links: " +
					s.groupHint("link revoke", g, " --all")
			}
			return summary, nil
		})
}

// Promote makes a member an admin or a moderator.
func (s *Service) Promote(ctx context.Context, r sessionapi.GroupPromoteRequest) (GroupChange, error) {
	role := client.RoleAdmin
	if r.Moderator {
		role = client.RoleModerator
	}
	return s.setRole(ctx, "promote", r.Group, r.Member, role)
}

// Demote makes an admin or a moderator a moderator or a plain member.
func (s *Service) Demote(ctx context.Context, r sessionapi.GroupDemoteRequest) (GroupChange, error) {
	role := cmp.Or(client.GroupRole(r.To), client.RoleMember)
	if role != client.RoleMember && role != client.RoleModerator {
		return GroupChange{}, s.usage("{to} %s: want member or moderator", render.Printable(r.To))
	}
	return s.setRole(ctx, "demote", r.Group, r.Member, role)
}

// DismissGroupAdvice declines to name a second admin, and to give former admins their role back.
func (s *Service) DismissGroupAdvice(ctx context.Context, r sessionapi.GroupRequest) (GroupChange, error) {
	return s.changeGroup(ctx, "group dismiss", r.Group,
		func(ctx context.Context, h client.GroupHandle, g client.Group) (string, error) {
			return "the roles in " + refs.SayGroup(g) + " stay as they are", h.DismissAdvice(ctx)
		})
}

var roleRank = map[client.GroupRole]int{client.RoleMember: 0, client.RoleModerator: 1, client.RoleAdmin: 2}

// setRole changes a member's role. It refuses a change in the opposite direction of verb.
func (s *Service) setRole(ctx context.Context, verb, group, who string,
	role client.GroupRole) (GroupChange, error) {
	return s.changeGroup(ctx, "group "+verb, group,
		func(ctx context.Context, h client.GroupHandle, g client.Group) (string, error) {
			id, err := s.find(s.sess.Client).Member(ctx, g, who)
			if err != nil {
				return "", err
			}
			for _, m := range g.Members {
				if m.Account != id || m.Status == "invited" {
					continue
				}
				switch d := roleRank[role] - roleRank[m.Role]; {
				case d < 0 && verb == "promote":
					return "", cli.Fail("group promote",
						fault.New(fault.Invalid, "", "%s is already %s", who, view.Article(m.Role)),
						s.groupHint("demote", g, " "+render.Quote(who)+" --to "+string(role)))
				case d > 0 && verb == "demote":
					return "", cli.Fail("group demote",
						fault.New(fault.Invalid, "", "%s is only %s", who, view.Article(m.Role)),
						s.groupHint("promote", g, " "+render.Quote(who)+" --moderator"))
				}
			}
			return who + " is " + view.Article(role) + " of " + refs.SayGroup(g), h.SetRole(ctx, id, role)
		})
}

// ApproveMember admits a member whose return needs an admin's approval.
func (s *Service) ApproveMember(ctx context.Context, r sessionapi.GroupMemberRequest) (GroupChange, error) {
	return s.changeGroup(ctx, "group approve", r.Group,
		func(ctx context.Context, h client.GroupHandle, g client.Group) (string, error) {
			id, err := s.find(s.sess.Client).Member(ctx, g, r.Member)
			if err != nil {
				return "", err
			}
			return r.Member + " is approved", h.Approve(ctx, id, r.History)
		})
}
