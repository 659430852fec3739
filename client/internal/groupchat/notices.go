package groupchat

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Notices are generated rows in a group's conversation. Every device derives them from the group's log, at
// the same position and with the same IDs.

// groupNotices adds notices that describe a commit. g is the group after the commit.
func (c *Groups) groupNotices(tx *store.Tx, fx *core.Effects, g *group, b before, commit []byte,
	env envelope.Envelope) error {
	c.resetProfileSent(tx, g, b)
	d, err := g.state.Describe(commit)
	if err != nil {
		c.core.Log.Debug("commit not described", "error", err)
		return tx.Err()
	}
	id := ident.MessageID(d.Hash[:16])
	for _, n := range noticesOf(d, &b, g.state.Members()) {
		c.notice(tx, fx, g, id, n, content.Capped(d.At, env.StoredAt), env.Seq)
		id[15]++
	}
	return tx.Err()
}

// noticesOf returns the notices for a commit, given the group before it and the members after it.
func noticesOf(d *groups.Described, b *before, after []*groups.Member) (out []*bodyv1.Notice) {
	say := func(kind bodyv1.Notice_Kind, text string, members ...ident.AccountID) {
		n := &bodyv1.Notice{Kind: kind, Members: content.MentionBytes(members), Text: text}
		if !d.Void {
			n.By = d.Author[:]
		}
		out = append(out, n)
	}
	if d.Kind == groups.KindDisband {
		say(bodyv1.Notice_KIND_DISBANDED, "")
	}
	if d.Void {
		return out
	}
	switch ch := d.Change; d.Kind {
	case groups.KindAdd:
		added, joined := newcomers(d.Index, b.Invites, after)
		back := returned(ch)
		joined = slices.DeleteFunc(joined, func(id ident.AccountID) bool { return slices.Contains(back, id) })
		if len(added) > 0 {
			say(bodyv1.Notice_KIND_ADDED, "", added...)
		}
		if len(joined) > 0 {
			say(bodyv1.Notice_KIND_JOINED, "", joined...)
		}
		if len(back) > 0 {
			say(bodyv1.Notice_KIND_RETURNED, "", back...)
		}
	case groups.KindJoin:
		say(bodyv1.Notice_KIND_JOINED, "", d.Author)
		for _, in := range b.Invites {
			if slices.Contains(in.Accounts(), d.Author) {
				out[0].Kind, out[0].By = bodyv1.Notice_KIND_ADDED, in.By[:]
			}
		}
	case groups.KindRemove:
		if ch.Return {
			return out // the following addition reports the rejoin
		}
		kind := bodyv1.Notice_KIND_REMOVED
		switch {
		case ch.Ban:
			kind = bodyv1.Notice_KIND_BANNED
		case ch.Left:
			kind = bodyv1.Notice_KIND_LEFT
		}
		say(kind, "", targets(ch)...)
	case groups.KindRole:
		say(bodyv1.Notice_KIND_ROLE, string(roleOf(ch.Role)), targets(ch)...)
	case groups.KindInfo:
		infoNotices(&b.Info, &ch.Info, func(kind bodyv1.Notice_Kind, text string) { say(kind, text) })
	case groups.KindInvite:
		if len(ch.Invite.For) > 0 {
			say(bodyv1.Notice_KIND_INVITED, "", ch.Invite.Accounts()...)
		}
	case groups.KindRevokeInvite:
		if ch.Ban && len(ch.Accounts) > 0 {
			say(bodyv1.Notice_KIND_BANNED, "", ch.Accounts...)
		}
	}
	return out
}

// newcomers splits a commit's new members into those invited by an admin and those who joined by link.
func newcomers(index uint64, invites []groups.Invite,
	after []*groups.Member) (added, joined []ident.AccountID) {
	for _, m := range after {
		invited := func(i groups.Invite) bool { return slices.Contains(i.Accounts(), m.Account) }
		switch {
		case m.Joined != index:
		case slices.ContainsFunc(invites, invited):
			added = append(added, m.Account)
		default:
			joined = append(joined, m.Account)
		}
	}
	return added, joined
}

// returned returns the accounts that an addition readmits with new keys.
func returned(ch *groups.Change) (out []ident.AccountID) {
	for _, a := range ch.Adds {
		if a.Serial == 0 && a.Replaces != 0 {
			out = append(out, a.Member.Account)
		}
	}
	return out
}

func targets(ch *groups.Change) (out []ident.AccountID) {
	for _, t := range ch.Targets {
		out = append(out, t.Account)
	}
	return out
}

func infoNotices(old, now *groups.Info, say func(bodyv1.Notice_Kind, string)) {
	if now.Name != old.Name {
		say(bodyv1.Notice_KIND_RENAMED, now.Name)
	}
	if now.About != old.About {
		say(bodyv1.Notice_KIND_DESCRIBED, now.About)
	}
	if string(now.Picture) != string(old.Picture) {
		say(bodyv1.Notice_KIND_PICTURE, "")
	}
	if now.Timer != old.Timer {
		text := "" // off
		if now.Timer > 0 {
			text = conv.TimerOfSeconds(now.Timer).After.String()
		}
		say(bodyv1.Notice_KIND_TIMER, text)
	}
}

// groupStarted adds a notice that this account created or joined the group, once per membership, on all
// devices.
func (c *Groups) groupStarted(tx *store.Tx, fx *core.Effects, g *group) {
	me := g.state.Member(c.core.Me)
	if me == nil {
		return
	}
	n := &bodyv1.Notice{Kind: bodyv1.Notice_KIND_JOINED, Members: [][]byte{c.core.Me[:]}}
	if me.Joined == 1 {
		n = &bodyv1.Notice{Kind: bodyv1.Notice_KIND_CREATED, By: c.core.Me[:], Text: g.state.Info().Name}
	}
	c.core.Doubt(tx, fx)
	c.notice(tx, fx, g, noticeID("start", g.ID, me.Joined), n, c.core.NowMS(), g.Cursor)
}

// groupEnded adds a notice that this account is no longer a member, once per membership, on all devices.
func (c *Groups) groupEnded(tx *store.Tx, fx *core.Effects, g *group, how membership.Phase, env envelope.Envelope) {
	n := &bodyv1.Notice{Kind: bodyv1.Notice_KIND_REMOVED, Members: [][]byte{c.core.Me[:]}}
	if how == membership.TermLeft {
		n.Kind = bodyv1.Notice_KIND_LEFT
	}
	c.core.Doubt(tx, fx) // a device that is offline can no longer read the group's mailbox
	c.notice(tx, fx, g, noticeID("end", g.ID, g.joined()), n, env.StoredAt, max(env.Seq, g.Cursor))
}

// groupInvited adds a notice of a pending invitation.
func (c *Groups) groupInvited(tx *store.Tx, fx *core.Effects, g *group, in membership.Invitation) {
	n := &bodyv1.Notice{Kind: bodyv1.Notice_KIND_INVITED, By: in.From[:], Members: [][]byte{c.core.Me[:]}}
	c.notice(tx, fx, g, noticeID("invited", g.ID, in.Serial), n, g.Since, g.Cursor)
}

// noticeID returns the ID of a notice that does not derive from a commit.
func noticeID(what string, id ident.GroupID, n uint64) ident.MessageID {
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(append([]byte("starling notice "+what+" "), id[:]...),
		n))
	return ident.MessageID(sum[:16])
}

// notice adds a notice row. Its sender is the actor or, if there is none, the first affected member.
func (c *Groups) notice(tx *store.Tx, fx *core.Effects, g *group, id ident.MessageID, n *bodyv1.Notice,
	at unixms.Time, seq envelope.Seq) {
	if c.replaced(tx, g.ID) {
		return
	}
	conversation := c.ConversationOf(g.ID)
	body, err := proto.Marshal(&bodyv1.Body{Kind: &bodyv1.Body_Notice{Notice: n}})
	if err != nil {
		c.core.Log.Debug("notice dropped", "error", err) // the log ensures that names are UTF-8
		return
	}
	m := store.Message{ID: id, Conversation: conversation.String(), Text: c.convs.NoticeText(tx, conv.NoticeOf(n)),
		Body: body, SentAt: at, ReceivedAt: unixms.Of(fx.Now),
		HandedOut: true, Notice: true, MailboxSeq: c.Position(g.ID, max(seq, 1))} // 0 would mean unsent
	switch {
	case len(n.GetBy()) > 0:
		m.Sender = ident.AccountID(n.GetBy())
	case len(n.GetMembers()) > 0:
		m.Sender = ident.AccountID(n.GetMembers()[0])
	}
	if !c.convs.AddMessage(tx, fx, &m, nil) {
		return
	}
	fx.Emit(core.Event{Kind: core.EventNotice, Row: &m, Group: &conversation, Conversation: m.Conversation})
}
