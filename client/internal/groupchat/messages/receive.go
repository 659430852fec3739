package messages

import (
	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/client/internal/succession"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Receive applies a member's message. g is the group at that position in its log. It returns only store
// errors.
func (c *Messages) Receive(tx *store.Tx, fx *core.Effects, g *member.Group, m *groups.Message,
	env envelope.Envelope) error {
	return c.Convs.ApplyBody(g.ID, env, m.Body, func(body *bodyv1.Body, raw []byte) error {
		kept := *m
		kept.Body = raw
		if !moderates(g, m.Sender) {
			kept.Body = withoutMentionOfAll(body, raw)
		}
		return c.groupBody(tx, fx, g, &kept, body, env)
	})
}

// groupBody is Receive with the decoded body, which is nil if it is to be dropped.
func (c *Messages) groupBody(tx *store.Tx, fx *core.Effects, g *member.Group, m *groups.Message, body *bodyv1.Body,
	env envelope.Envelope) error {
	if body.GetRepeated() {
		member.NoteRepetition(tx, g, m)
	}
	replaced := c.Replaced(tx, g.ID)
	if replaced && !c.mayWriteToReplaced(tx, g.ID, m.Sender) {
		return tx.Err()
	}
	if body.GetTakeOver() { // even if the user does not get to see its text
		c.NoteClaim(tx, fx, g, succession.Claim{By: m.Sender, At: env.StoredAt}, c.Core.Keep())
		c.LookSoon(tx, g)
	}
	conversation, position := c.ConversationOf(tx, g.ID), c.Position(tx, g.ID, env.Seq)
	if c.Core.Withheld(tx, env.StoredAt) {
		return tx.Err() // it comes with the history, unless that was withheld
	}
	if body.GetRepeated() && m.Sender != c.Core.Me && member.Predates(tx, g, m) {
		return tx.Err() // it does not count as seen, because its author can still resend it to this account
	}
	folded := c.Folds(tx, g, m, env, content.IsTakeOverText(body), body.GetRepeated())
	if !tx.Seen(m.Sender, m.ID, unixms.Of(fx.Now)) { // stored twice, replayed, or reread from another replica
		c.Convs.Duplicate(tx, fx, &store.Message{ID: m.ID, Sender: m.Sender, Conversation: conversation.String(),
			MailboxSeq: position, StoredAt: env.StoredAt, SentAt: content.Capped(m.SentAt, env.StoredAt), Folded: folded})
		return tx.Err()
	}
	if body == nil {
		return tx.Err()
	}
	if body.GetEdit() != nil && m.Sender == c.Core.Me { // a repetition of the message would carry this text
		tx.SetEditAudience(m.ID, tx.AudienceOf(readers(g)), unixms.Of(fx.Now))
	}
	verified, err := c.VerifyMember(tx, g, m.Sender, c.isSilent(tx, conversation, m.Sender, body))
	if err != nil {
		c.Core.Log.Debug("group message dropped", "error", err)
		return tx.Err()
	}
	// These change what the whole group sees. A poll's result, for one, is the votes that its author has.
	shared := body.GetDeletion() != nil || body.GetPin() != nil || content.IsVote(body.GetReaction()) || content.PassesBlock(body)
	if c.People.Block(tx, m.Sender).Covers(env.StoredAt) && !shared {
		return tx.Err()
	}
	c.ApplyProfile(tx, fx, g, m.Sender, body.GetProfile(), verified)
	c.applyPassedNames(tx, fx, g, m.Sender, body.GetProfile().GetMembers())
	s := conv.Origin{By: m.Sender, Conversation: conversation.String(), MailboxSeq: position, StoredAt: env.StoredAt,
		Stamp: store.Stamp{At: content.Capped(m.SentAt,
			env.StoredAt), Change: m.ID}, InGroup: true, Moderates: moderates(g, m.Sender) && !replaced}
	if pin := body.GetPin(); pin != nil && s.By == c.Core.Me && !s.Moderates && env.Seq > g.HeadSeq {
		if c.Convs.RevertPin(tx, fx, s, pin) {
			c.EmitNotice(tx, fx, g, "a change to the pinned messages was undone: this account is no longer a moderator",
				reason.Of(reason.GroupPinUndone))
		}
	}
	if edit := body.GetEdit(); edit != nil && folded {
		c.Convs.FoldEdited(tx, fx, s, edit)
	}
	if c.Convs.ApplyChange(tx, fx, s, body, m.Body) {
		return tx.Err()
	}
	switch body.GetKind().(type) {
	case *bodyv1.Body_Notice:
		if !replaced {
			env.Seq = position
			c.Hooks.Signal(tx, fx, member.Signal{Group: conversation, Sender: m.Sender, SentAt: m.SentAt, Body: body,
				Envelope: env, Timer: c.effectiveTimer(tx, g, nil), Folded: folded})
		}
	case *bodyv1.Body_Receipt:
		if body.GetReceipt().GetKind() == bodyv1.Receipt_KIND_QUERY && s.By != c.Core.Me && !replaced {
			c.repeatDeletions(tx, fx, g)
			c.repeatVotes(tx, fx, g, s.By)
		}
	case *bodyv1.Body_GroupReturn:
		if !replaced {
			return c.ApplyKept(tx, fx, g, s.By, body.GetGroupReturn().GetKept())
		}
	case *bodyv1.Body_Typing, *bodyv1.Body_RequestResponse, *bodyv1.Body_Draft,
		*bodyv1.Body_CallSignal, *bodyv1.Body_Contest, *bodyv1.Body_Invited,
		*bodyv1.Body_GroupInvitation:
		// These have no meaning in a group.
	case nil:
		if content.IsPlaceholder(body) { // otherwise it has only a new member's profile
			c.groupRow(tx, fx, g, s, body, m.Body, env, verified, folded)
		}
	default:
		c.groupRow(tx, fx, g, s, body, m.Body, env, verified, folded)
	}
	return tx.Err()
}

// groupRow adds a message to the conversation or, if this device sent it, records its mailbox position.
func (c *Messages) groupRow(tx *store.Tx, fx *core.Effects, g *member.Group, s conv.Origin, body *bodyv1.Body,
	raw []byte,
	env envelope.Envelope, verified, folded bool) {
	own := s.By == c.Core.Me
	hash := envelope.HashOf(c.MailboxID(g.ID), env.Namespace, env.Key, env.Body)
	m := store.Message{ID: s.Stamp.Change, Sender: s.By, Conversation: s.Conversation, Mine: own,
		Unverified: !verified, Text: body.GetText().GetText(),
		Body: raw, SentAt: s.Stamp.At, ReceivedAt: unixms.Of(fx.Now), ReplyTo: content.ReplyTo(body),
		HandedOut: own || folded, Folded: folded, StoredAt: env.StoredAt, MailboxSeq: s.MailboxSeq, Envelope: hash[:],
		Mentioned: content.Concerns(body.GetText(), s.Conversation, c.Core.Me)}
	expire := body.GetExpire()
	if env.Seq > g.HeadSeq && !body.GetRepeated() { // otherwise the group's timer may have been set after the message
		expire = c.effectiveTimer(tx, g, expire)
	}
	if own {
		m.State = store.StateStored
		if old, ok := tx.MessageOf(s.By, m.ID); ok {
			c.ownPlaced(tx, fx, old, &m, expire)
			return
		}
		c.Convs.EndDraft(tx, m.Conversation, m.SentAt)
	}
	if c.Convs.AddMessage(tx, fx, &m, expire) || conv.DropPassed(tx, &m) && c.Convs.AddMessage(tx, fx, &m, expire) {
		c.Convs.EmitMessage(tx, fx, m)
	} else if folded { // a sibling's history may have brought the row unfolded
		c.Convs.Fold(tx, fx, &m)
	}
}

// ownPlaced records that a message sent by this device is stored in the group's mailbox. A queued message
// keeps its state: its delivery is retried until the acknowledgement, which carries the path, arrives.
func (c *Messages) ownPlaced(tx *store.Tx, fx *core.Effects, old store.Message, m *store.Message,
	expire *bodyv1.Timer) {
	if old.Conversation != m.Conversation {
		return
	}
	old.MailboxSeq, old.Envelope, old.StoredAt = m.MailboxSeq, m.Envelope, m.StoredAt
	c.Convs.SetExpiry(tx, &old, expire, unixms.Of(fx.Now))
	if old.ExpireAfter != 0 && expire.GetSeconds() != 0 { // a repetition starts the timer again, and the group's may have capped it
		old.ExpireAfter = expire.GetSeconds()
	}
	tx.SetMailboxPosition(&old)
	if m.Folded {
		old.Folded = true
		c.Convs.Fold(tx, fx, m)
	}
	if old.ExpiresAt != 0 {
		fx.Then(c.Convs.Timed.Fire)
	}
	if old.State == store.StateStored || old.State == store.StateQueued && tx.Sending(&old) {
		return
	}
	old.State, old.Cause = m.State, ""
	c.Convs.SaveState(tx, fx, &old)
}

// mayWriteToReplaced reports whether an account's message to a group that has a successor belongs in the conversation.
// Members that have yet to follow still write there, and so could those that the new admin has removed.
func (c *Messages) mayWriteToReplaced(tx *store.Tx, id ident.GroupID, sender ident.AccountID) bool {
	g, err := c.GetNewest(tx, id)
	if err != nil || g.State == nil {
		return err == nil && g.Lives()
	}
	return g.State.Member(sender) != nil || g.OpenInvite(sender) != nil
}
