package groupchat

import (
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/client/internal/succession"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/naming"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// provisionalNameAt is the time of an unverified name. It is older than any real one, but not 0, so that devices
// share the name.
const provisionalNameAt unixms.Time = 1

// groupMessage applies a member's message. g is the group at that position in its log. It returns only store
// errors.
func (c *Groups) groupMessage(tx *store.Tx, fx *core.Effects, g *group, m *groups.Message,
	env envelope.Envelope) error {
	return c.convs.ApplyBody(g.ID, env, m.Body, func(body *bodyv1.Body, raw []byte) error {
		kept := *m
		kept.Body = raw
		return c.groupBody(tx, fx, g, &kept, body, env)
	})
}

// groupBody is groupMessage with the decoded body, which is nil if it is to be dropped.
func (c *Groups) groupBody(tx *store.Tx, fx *core.Effects, g *group, m *groups.Message, body *bodyv1.Body,
	env envelope.Envelope) error {
	replaced := c.replaced(tx, g.ID)
	if replaced && !c.mayWriteToReplaced(tx, g.ID, m.Sender) {
		return tx.Err()
	}
	if body.GetTakeOver() { // even if the user does not get to see its text
		c.noteClaim(tx, fx, g, succession.Claim{By: m.Sender, At: env.StoredAt})
	}
	conversation, position := c.ConversationOf(g.ID), c.Position(g.ID, env.Seq)
	if c.core.Withheld(tx, env.StoredAt) {
		return tx.Err() // it comes with the history, unless that was withheld
	}
	if !tx.Seen(m.Sender, m.ID, unixms.Of(fx.Now)) { // stored twice, replayed, or reread from another replica
		c.convs.Duplicate(tx, fx, &store.Message{ID: m.ID, Sender: m.Sender, Conversation: conversation.String(),
			MailboxSeq: position, StoredAt: env.StoredAt, SentAt: content.Capped(m.SentAt, env.StoredAt)})
		return tx.Err()
	}
	if body == nil {
		return tx.Err()
	}
	verified, err := c.verifyMember(tx, g, m.Sender, body.GetKind() == nil && !content.IsPlaceholder(body))
	if err != nil {
		c.core.Log.Debug("group message dropped", "error", err)
		return tx.Err()
	}
	moderation := body.GetDeletion() != nil || body.GetPin() != nil
	if c.people.Block(m.Sender).Covers(env.StoredAt) && !moderation {
		return tx.Err()
	}
	c.memberProfile(tx, fx, g, m.Sender, body.GetProfile(), verified)
	s := conv.Origin{By: m.Sender, Conversation: conversation.String(), MailboxSeq: position, StoredAt: env.StoredAt,
		Stamp: store.Stamp{At: content.Capped(m.SentAt,
			env.StoredAt), Change: m.ID}, InGroup: true, Moderates: g.moderatedBy(m.Sender) && !replaced}
	if pin := body.GetPin(); pin != nil && s.By == c.core.Me && !s.Moderates && env.Seq > g.HeadSeq {
		if c.convs.RevertPin(tx, fx, s, pin) {
			c.emitNotice(fx, g, "a change to the pinned messages was undone: this account is no longer a moderator",
				reason.Of(reason.GroupPinUndone))
		}
	}
	if c.convs.ApplyChange(tx, fx, s, body, m.Body) {
		return tx.Err()
	}
	switch body.GetKind().(type) {
	case *bodyv1.Body_Notice:
		if c.onSignal != nil && !replaced {
			env.Seq = position
			c.onSignal(tx, fx, Signal{conversation, m.Sender, m.SentAt, body, env, g.expire(nil)})
		}
	case *bodyv1.Body_Receipt, *bodyv1.Body_Typing, *bodyv1.Body_RequestResponse, *bodyv1.Body_Draft,
		*bodyv1.Body_CallSignal, *bodyv1.Body_Contest, *bodyv1.Body_Invited,
		*bodyv1.Body_GroupInvitation, *bodyv1.Body_GroupReturn:
		// These have no meaning in a group.
	case nil:
		if content.IsPlaceholder(body) { // otherwise it has only a new member's profile
			c.groupRow(tx, fx, g, s, body, m.Body, env, verified)
		}
	default:
		c.groupRow(tx, fx, g, s, body, m.Body, env, verified)
	}
	return tx.Err()
}

// memberProfile applies a member's profile, which may be nil, or holds it until the member is verified.
func (c *Groups) memberProfile(tx *store.Tx, fx *core.Effects, g *group, id ident.AccountID,
	profile *bodyv1.Profile, verified bool) {
	if profile == nil {
		return
	}
	p, err := c.people.Get(tx, id)
	if err != nil {
		return
	}
	if verified {
		c.people.LearnProfile(tx, fx, &p, profile)
		return
	}
	if m := g.state.Member(id); m != nil {
		c.scheduler.holdProfile(vouchKey{g.ID, id, m.Joined}, profile)
	}
	if name := profile.GetName(); p.Name == "" && name != "" {
		p.Name, p.NameAt = naming.Clean(name), provisionalNameAt
		tx.SetPicture(id, profile.GetPicture().GetPreview(), provisionalNameAt) // the held profile ends with the process
		c.people.Save(tx, p)
	}
}

// verifyMember reports whether a member's account is known to vouch for its signing key. An error means that
// the member is an impostor. silent is set if the member has only introduced itself.
func (c *Groups) verifyMember(tx *store.Tx, g *group, id ident.AccountID, silent bool) (verified bool, err error) {
	m := g.state.Member(id)
	if id == c.core.Me {
		return true, nil
	}
	if m == nil {
		return false, nil // no longer a member
	}
	_, known := tx.GroupVouched(g.ID, id, m.Joined)
	if silent && !known && len(g.state.Members()) > verifiedAtOnce {
		return c.isVerified(tx, g, m), nil
	}
	err = c.checkGroupCredential(tx, g.ID, m)
	if errors.Is(err, fault.Denied) {
		return false, err
	}
	return err == nil, nil
}

// groupRow adds a message to the conversation or, if this device sent it, records its mailbox position.
func (c *Groups) groupRow(tx *store.Tx, fx *core.Effects, g *group, s conv.Origin, body *bodyv1.Body,
	raw []byte,
	env envelope.Envelope, verified bool) {
	own := s.By == c.core.Me
	hash := envelope.HashOf(c.groupMailbox(g.ID), env.Namespace, env.Key, env.Body)
	m := store.Message{ID: s.Stamp.Change, Sender: s.By, Conversation: s.Conversation, Mine: own,
		Unverified: !verified, Text: body.GetText().GetText(),
		Body: raw, SentAt: s.Stamp.At, ReceivedAt: unixms.Of(fx.Now), ReplyTo: content.ReplyTo(body),
		HandedOut: own, StoredAt: env.StoredAt, MailboxSeq: s.MailboxSeq, Envelope: hash[:],
		Mentioned: content.Mentions(body.GetText(), c.core.Me)}
	expire := body.GetExpire()
	if env.Seq > g.HeadSeq { // otherwise the group's timer may have been set after the message
		expire = g.expire(expire)
	}
	if own {
		m.State = store.StateStored
		if old, ok := tx.MessageOf(s.By, m.ID); ok {
			c.ownPlaced(tx, fx, old, &m, expire)
			return
		}
		c.convs.EndDraft(tx, m.Conversation, m.SentAt)
	}
	if c.convs.AddMessage(tx, fx, &m, expire) {
		c.convs.EmitMessage(tx, fx, m)
	}
}

// ownPlaced records that a message sent by this device is stored in the group's mailbox. A queued message
// keeps its state: its delivery is retried until the acknowledgement, which carries the path, arrives.
func (c *Groups) ownPlaced(tx *store.Tx, fx *core.Effects, old store.Message, m *store.Message,
	expire *bodyv1.Timer) {
	if old.Conversation != m.Conversation {
		return
	}
	old.MailboxSeq, old.Envelope, old.StoredAt = m.MailboxSeq, m.Envelope, m.StoredAt
	c.convs.SetExpiry(&old, expire, unixms.Of(fx.Now))
	tx.SetMailboxPosition(&old)
	if old.ExpiresAt != 0 {
		fx.Then(c.convs.Timed.Fire)
	}
	if old.State == store.StateStored || old.State == store.StateQueued && tx.Sending(&old) {
		return
	}
	old.State, old.Cause = m.State, ""
	c.convs.SaveState(tx, fx, &old)
}

func (c *Groups) groupMailbox(id ident.GroupID) ident.MailboxID {
	m, err := account.GroupMailboxOf(id, c.core.Cluster.ID)
	if err != nil {
		return ident.MailboxID{} // a group with an invalid ID has no envelopes
	}
	return m
}

// groupVerified marks a member's messages as verified after its certificates confirmed its credential.
func (c *Groups) groupVerified(tx *store.Tx, fx *core.Effects, g *group, id ident.AccountID) error {
	if conversation := c.ConversationOf(g.ID).String(); tx.VerifySender(conversation, id) {
		c.convs.ConversationChanged(fx, conversation)
	}
	return tx.Err()
}

// IsOpen reports whether a group without messages belongs in the list of conversations: it is active or has a
// pending invitation, and the user has not cleared it.
func (c *Groups) IsOpen(tx *store.Tx, id ident.GroupID) bool {
	g, err := c.getNewest(tx, id)
	if err != nil || c.ConversationOf(id) != id {
		return false
	}
	live := g.lives() || g.view.Status == Invited
	return live && c.core.Docs.Number(devicesync.ConvClearedAt, string(id[:])) == 0
}

// Heading summarizes a group for the list of conversations.
type Heading struct {
	Name   string
	Status Status
	Timer  conv.Timer
	Since  time.Time
}

// Heading returns the summary of a group. Errors: NotFound.
func (c *Groups) Heading(tx *store.Tx, id ident.GroupID) (h Heading, err error) {
	g, err := c.getNewest(tx, id)
	if err != nil {
		return h, err
	}
	return Heading{Name: g.Name, Status: g.view.Status, Timer: conv.TimerOfSeconds(g.timer()),
		Since: g.Since.Time()}, nil
}
