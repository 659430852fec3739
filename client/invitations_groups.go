package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/stall"
)

// An invitation to the cluster carries an ordinary link of each group that it leads to. The newcomer's profile keeps
// these links until it has used them, so that closing the app after the first screen loses none.

// checkInvitationGroups returns the distinct groups of an invitation, if this account can make links to them.
func (c *Client) checkInvitationGroups(ctx context.Context, ids []ident.GroupID,
	o InviteOptions) (distinct []ident.GroupID, err error) {
	const op = "create invitation"
	if o.History != 0 && len(ids) == 0 {
		return nil, fault.New(fault.Invalid, op, "history needs a group")
	}
	for _, id := range ids {
		g, err := c.Group(id).Get(ctx)
		if err != nil {
			return nil, err
		}
		if g.Status != GroupJoined || g.Role != RoleAdmin {
			return nil, fault.New(fault.Denied, op, "only an admin of group %q can invite to it", g.Name).
				Because(reason.NotAdmin)
		}
		if !slices.Contains(distinct, id) {
			distinct = append(distinct, id)
		}
	}
	if len(distinct) > admission.MaxLinkGroups {
		return nil, fault.New(fault.Invalid, op, "%d groups, want at most %d", len(distinct), admission.MaxLinkGroups).
			Because(reason.TooManyGroups)
	}
	return distinct, nil
}

// addGroupLinks adds a new link of each group to an invitation.
func (c *Client) addGroupLinks(ctx context.Context, r *invitationRecord, ids []ident.GroupID) error {
	l := r.parsed
	until, uses := l.Terms()
	for _, id := range ids {
		made, err := c.Group(id).CreateLink(ctx, until.Time(), int(uses), r.History)
		if err != nil {
			return err
		}
		g, err := c.Group(id).Get(context.WithoutCancel(ctx))
		if err != nil {
			return err
		}
		l.Groups = append(l.Groups, made.Link)
		l.GroupNames = append(l.GroupNames, g.Name)
		r.Groups = append(r.Groups, linkedGroup{ID: id, Serial: made.Serial, Commits: g.Commits})
		if err := c.noteUnfinished(*r); err != nil {
			return err
		}
	}
	return nil
}

// CheckInvitation returns an error if a user's invitation has expired, or leads to none of its groups any more. It tells
// the inviter nothing, and needs Run. Errors: NotFound, Invalid (a malformed link), Unavailable.
func (c *Client) CheckInvitation(ctx context.Context, link string) error {
	l, err := admission.ParseLink(link)
	if err != nil {
		return err
	}
	if l.Expired(c.core.NowMS()) {
		return fault.New(fault.NotFound, "check invitation", "it has expired: ask for a new one").Because(reason.InvitationExpired)
	}
	if len(l.Groups) == 0 {
		return nil
	}
	if err := c.core.Keys.CheckActive("check invitation"); err != nil {
		return err
	}
	if err := c.core.WaitOnline(ctx); err != nil {
		return err
	}
	return c.checkGroupLinks(ctx, l)
}

// checkGroupLinks returns nil if an invitation has no group, or a link that has not ended. The errors are those of CheckInvitation.
func (c *Client) checkGroupLinks(ctx context.Context, l *admission.Link) (err error) {
	for _, text := range l.Groups {
		if err = c.groups.CheckLink(ctx, text); !errors.Is(err, fault.NotFound) {
			break
		}
	}
	return err
}

// linkCheckTimeout bounds the wait for the nodes of an invitation's groups.
const linkCheckTimeout = 10 * time.Second

// refuseEnded returns an error if all group links of an invitation, which may be nil, are known to have ended. The roster admits
// its holders until its maker's device runs. A group whose nodes do not answer keeps nobody out.
func (c *Client) refuseEnded(ctx context.Context, l *admission.Link) error {
	if l == nil {
		return nil
	}
	ctx, stop := stall.WithTimeout(ctx, linkCheckTimeout)
	defer stop()
	if err := c.checkGroupLinks(ctx, l); errors.Is(err, fault.NotFound) {
		return fault.New(fault.NotFound, "accept invitation", "it was revoked, is used up or has expired: ask for a new one").
			Because(reason.GroupLinkClosed)
	}
	return nil
}

// keepGroupLinks stores the group links of an accepted invitation for joinInvitedGroups.
func keepGroupLinks(tx *store.Tx, l *admission.Link) {
	for _, link := range l.Groups {
		metaGroupLink.For(link).Set(tx, []byte{1})
	}
}

func hasGroupLinks(tx *store.Tx) bool { return len(metaGroupLink.Suffixes(tx)) > 0 }

// joinInvitedGroups uses the stored group links. It keeps those that may work later.
func (c *Client) joinInvitedGroups(ctx context.Context) error {
	var links []string
	if err := c.core.View(func(tx *store.Tx) error {
		links = metaGroupLink.Suffixes(tx)
		return tx.Err()
	}); err != nil {
		return err
	}
	for _, link := range links {
		if err := c.useGroupLink(ctx, link); err != nil {
			return err
		}
	}
	return nil
}

func (c *Client) useGroupLink(ctx context.Context, link string) error {
	_, refusal := c.groups.JoinLink(ctx, link)
	final := slices.Contains([]fault.Kind{fault.Invalid, fault.NotFound, fault.Denied, fault.Corrupt},
		fault.KindOf(refusal))
	if refusal != nil && (!final || ctx.Err() != nil || errors.Is(refusal, ErrNotAdmitted)) {
		return refusal
	}
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		if refusal != nil && metaGroupLink.For(link).Get(tx) != nil {
			fx.Emit(core.Event{Kind: core.EventNotice,
				Text:   "a group of your invitation could not be joined: " + refusal.Error(),
				Reason: reason.Of(reason.InvitedGroupFailed, "cause", refusal)})
		}
		metaGroupLink.For(link).Drop(tx)
		return tx.Err()
	})
}
