package groupchat

import (
	"context"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/admin"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/groupchat/takeover"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// HandleInvitation applies an invitation, or the answer to one.
func (c *Groups) HandleInvitation(tx *store.Tx, fx *core.Effects, m *inbox.Mail) error {
	b := m.Body.GetGroupInvitation()
	if b.GetDeclined() {
		g, err := c.member.Get(tx, ident.GroupID(b.GetGroupId()))
		if errors.Is(err, fault.NotFound) || err == nil && g.State == nil {
			return tx.Err()
		}
		if err != nil {
			return err
		}
		return c.member.NoteReach(tx, fx, g, m.Sender, member.ReachDeclined)
	}
	in, err := groups.DecodeInvitation(b.GetInvitation())
	if err != nil || m.Sender == c.core.Me || m.Sender != in.Inviter {
		c.in.AcknowledgeUnseen(tx, fx, m, m.ID)
		return tx.Err()
	}
	before := c.statusIn(tx, in.Group)
	err = c.takeover.ReceiveInvitation(tx, fx, m.From, in, takeover.HeldInvitation{Invitation: b.GetInvitation(),
		Predecessor: b.GetPredecessor(), Pointer: b.GetSuccession(), At: min(m.Envelope.StoredAt, unixms.Of(fx.Now))})
	if c.statusIn(tx, in.Group) == before {
		c.in.AcknowledgeUnseen(tx, fx, m, m.ID)
	} else if m.From.Approved {
		fx.Delivered(m.Sender, m.ID)
	}
	return err
}

func (c *Groups) statusIn(tx *store.Tx, id ident.GroupID) Status {
	g, err := c.member.Get(tx, id)
	if err != nil {
		return Outside
	}
	return g.View.Status
}

// ApplyRejoin applies a member's rejoin request or claim, or an admin's answer or reminder.
func (c *Groups) ApplyRejoin(tx *store.Tx, fx *core.Effects, m *inbox.Mail) error {
	from, r := m.Sender, m.Body.GetGroupReturn()
	g, err := c.member.Get(tx, ident.GroupID(r.GetGroupId()))
	if errors.Is(err, fault.NotFound) && r.GetReminder() {
		return c.takeover.ReceiveReminder(tx, from, ident.GroupID(r.GetGroupId()), r.GetSuccession())
	}
	if err != nil {
		return member.OrNoGroup(err)
	}
	if revived := r.GetRevived(); len(revived) > 0 {
		c.member.ApplyClaim(tx, fx, g, from, revived)
		return tx.Err()
	}
	if len(r.GetPins()) > 0 {
		c.pins.Receive(tx, g, from, r)
		return tx.Err()
	}
	if c.backfill.Receive(tx, g, from, r) {
		return tx.Err()
	}
	if handled, err := c.admin.ApplyReturnRequest(tx, fx, g, m); handled {
		return err
	}
	return c.join.ApplyAnswer(tx, fx, g, from, r)
}

// JoinLink joins a group by link. The status is Waiting until an admin's device responds. A public group
// admits the account before JoinLink returns, unless an admin is needed after all (a pending "join" gives the
// reason) or another device of the account joined first and its keys are in transit. It needs Run. Errors:
// Invalid (the text), NotFound (the link was closed, is used up or has expired), Denied (the link predates
// this account's removal; for a public group also if the account is banned or the group has ended), Corrupt
// (the published invitation was replaced), Unavailable. A join that has started continues after Unavailable
// and after ctx ends.
func (c *Groups) JoinLink(ctx context.Context, text string) (out View, err error) {
	link, err := groups.ParseLink(text)
	if err != nil {
		return out, err
	}
	in, err := c.fetchLink(ctx, link)
	if last := core.Load(c.core, metaLastLink.Get); errors.Is(err, fault.NotFound) && last.Mailbox == link.Mailbox() {
		if v, verr := c.View(ctx, last.Group); verr == nil && (v.Status == Joined || v.Status == Waiting) {
			return v, nil
		}
	}
	if err != nil {
		return out, err
	}
	if err := c.core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
		metaLastLink.Set(tx, usedLink{Mailbox: link.Mailbox(), Group: in.Group})
		return tx.Err()
	}); err != nil {
		return out, err
	}
	return c.join.JoinBy(ctx, in)
}

// A usedLink lets the user repeat an interrupted join, which may have used its link up.
type usedLink struct {
	Mailbox ident.MailboxID `json:"mailbox"` // of the link
	Group   ident.GroupID   `json:"group"`
}

// CheckLink returns an error if a link has ended. Only its maker's device can empty its mailbox, so it also asks the group's nodes.
// The network must run, but the account need not exist. Errors: NotFound, Invalid (the text), Corrupt, Unavailable.
func (c *Groups) CheckLink(ctx context.Context, text string) error {
	link, err := groups.ParseLink(text)
	if err != nil {
		return err
	}
	in, _, err := c.admin.FetchLink(ctx, link)
	if err == nil && c.join.IsRevoked(ctx, in) {
		return admin.ErrLinkEnded
	}
	return err
}

func (c *Groups) fetchLink(ctx context.Context, link *groups.Link) (*groups.Invitation, error) {
	if err := c.core.Keys.CheckActive("join group"); err != nil {
		return nil, err
	}
	if err := c.core.WaitOnline(ctx); err != nil {
		return nil, err
	}
	in, _, err := c.admin.FetchLink(ctx, link)
	return in, err
}

// Lists reports whether an account is or was a member or a guest of a group that this account has joined or asked to join.
func (c *Groups) Lists(tx *store.Tx, account ident.AccountID) bool {
	return slices.ContainsFunc(tx.GroupIDs(), func(id ident.GroupID) bool {
		g, err := c.member.Get(tx, id)
		return err == nil && c.member.Lists(tx, g, account)
	})
}

// InGroup is people.Hooks.InGroup.
func (c *Groups) InGroup(tx *store.Tx, id ident.GroupID, account ident.AccountID) bool {
	g, err := c.member.GetNewest(tx, id)
	return err == nil && g.State != nil && (g.State.Member(account) != nil || g.OpenInvite(account) != nil)
}

// MayPost is people.Hooks.MayPost.
func (c *Groups) MayPost(tx *store.Tx, id ident.GroupID, account ident.AccountID) bool {
	g, err := c.member.GetNewest(tx, id)
	return err != nil || g.State == nil || g.State.Posters().Include(account)
}

// NamesUnlisted is the inbox.Credential of the groups whose members this device cannot list. The ID of any other group is none,
// because everybody with its link knows that.
func (c *Groups) NamesUnlisted(tx *store.Tx, m *inbox.Claim) bool {
	if old := c.takeover.NamedPredecessor(tx, m.Body); old != nil && old.AwaitsKeys() {
		return true
	}
	id := m.Body.GetGroupReturn().GetGroupId()
	if invitation := m.Body.GetGroupInvitation(); invitation != nil {
		id = invitation.GetGroupId()
	}
	if len(id) != len(ident.GroupID{}) {
		return false
	}
	g, err := c.member.Get(tx, ident.GroupID(id))
	if err != nil {
		return false
	}
	if g.AwaitsKeys() {
		return true
	}
	return len(m.Body.GetGroupReturn().GetRequest()) > 0 && c.admin.ExpectsUnlisted(tx, g, m.StoredAt)
}

// SummarizeInvitation is the inbox.Summary of an invitation.
func SummarizeInvitation(_ *store.Tx, m *inbox.Claim) string {
	if m.Body.GetGroupInvitation().GetDeclined() {
		return ""
	}
	return "(an invitation to a group)"
}
