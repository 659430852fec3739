package member

import (
	"crypto/sha256"
	"encoding/binary"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Notices are generated rows in a group's conversation. Every device derives them from the group's log, at
// the same position and with the same IDs.

// groupStarted adds a notice that this account created or joined the group, once per membership, on all
// devices.
func (c *Engine) groupStarted(tx *store.Tx, fx *core.Effects, g *Group) {
	me := g.State.Member(c.Core.Me)
	if me == nil {
		return
	}
	n := &bodyv1.Notice{Kind: bodyv1.Notice_KIND_JOINED, Members: [][]byte{c.Core.Me[:]}}
	if me.Joined == 1 {
		n = &bodyv1.Notice{Kind: bodyv1.Notice_KIND_CREATED, By: c.Core.Me[:], Text: g.State.Info().Name}
	}
	c.Core.Doubt(tx, fx)
	c.AddNotice(tx, fx, g, NoticeID("start", g.ID, me.Joined), n, c.Core.NowMS(), g.Cursor)
}

// NoticeEnded adds a notice that this account is no longer a member, once per membership, on all devices.
func (c *Engine) NoticeEnded(tx *store.Tx, fx *core.Effects, g *Group, how membership.Phase, env envelope.Envelope) {
	if c.Disowned(tx, g.ID) { // the conversation continues in another successor
		return
	}
	n := &bodyv1.Notice{Kind: bodyv1.Notice_KIND_REMOVED, Members: [][]byte{c.Core.Me[:]}}
	switch how {
	case membership.TermLeft:
		n.Kind = bodyv1.Notice_KIND_LEFT
	case membership.TermDisbanded:
		n.Kind = bodyv1.Notice_KIND_DISBANDED
	}
	c.Core.Doubt(tx, fx) // a device that is offline can no longer read the group's mailbox
	c.AddNotice(tx, fx, g, NoticeID("end", g.ID, g.Joined()), n, env.StoredAt, max(env.Seq, g.Cursor))
}

// NoticeMoved adds the notice that a stranded group has got the successor g, without the invitations of some accounts.
func (c *Engine) NoticeMoved(tx *store.Tx, fx *core.Effects, g *Group, uninvited []ident.AccountID) {
	members := content.MentionBytes(append([]ident.AccountID{c.Core.Me}, uninvited...))
	n := &bodyv1.Notice{Kind: bodyv1.Notice_KIND_JOINED, Members: members, Text: conv.TextMoved}
	c.Core.Doubt(tx, fx)
	c.AddNotice(tx, fx, g, NoticeID("moved", g.ID, 0), n, c.Core.NowMS(), 0)
}

// groupInvited adds a notice of a pending invitation.
func (c *Engine) groupInvited(tx *store.Tx, fx *core.Effects, g *Group, in membership.Invitation) {
	n := &bodyv1.Notice{Kind: bodyv1.Notice_KIND_INVITED, By: in.From[:], Members: [][]byte{c.Core.Me[:]}}
	c.AddNotice(tx, fx, g, NoticeID("invited", g.ID, in.Serial), n, g.Since, g.Cursor)
}

// NoticeID returns the ID of a notice that does not derive from a commit.
func NoticeID(what string, id ident.GroupID, n uint64) ident.MessageID {
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(append([]byte("starling notice "+what+" "), id[:]...),
		n))
	return ident.MessageID(sum[:16])
}

// AddNotice adds a notice row. Its sender is the actor or, if there is none, the first affected member.
func (c *Engine) AddNotice(tx *store.Tx, fx *core.Effects, g *Group, id ident.MessageID, n *bodyv1.Notice,
	at unixms.Time, seq envelope.Seq) {
	if !c.Shown(tx, g.ID) || c.recreates(tx, g, n) {
		return
	}
	conversation := c.ConversationOf(tx, g.ID)
	body, err := proto.Marshal(&bodyv1.Body{Kind: &bodyv1.Body_Notice{Notice: n}})
	if err != nil {
		c.Core.Log.Debug("notice dropped", "error", err) // the log ensures that names are UTF-8
		return
	}
	m := store.Message{ID: id, Conversation: conversation.String(), Text: c.Convs.NoticeText(tx, conversation.String(), conv.NoticeOf(n)),
		Body: body, SentAt: at, ReceivedAt: unixms.Of(fx.Now),
		HandedOut: true, Notice: true, MailboxSeq: c.Position(tx, g.ID, max(seq, 1))} // 0 would mean unsent
	switch {
	case len(n.GetBy()) > 0:
		m.Sender = ident.AccountID(n.GetBy())
	case len(n.GetMembers()) > 0:
		m.Sender = ident.AccountID(n.GetMembers()[0])
	}
	if !c.Convs.AddMessage(tx, fx, &m, nil) {
		return
	}
	fx.Emit(core.Event{Kind: core.EventNotice, Row: &m, Group: &conversation, Conversation: m.Conversation})
}

// recreates reports whether a notice says only that a stranded group's successor has got its members back.
func (c *Engine) recreates(tx *store.Tx, g *Group, n *bodyv1.Notice) bool {
	earlier, ok := c.StrandedPredecessor(tx, g.ID)
	if !ok || conv.NoticeOf(n).Kind == conv.NoticeMoved {
		return false
	}
	old, err := c.Get(tx, earlier)
	if err != nil || old.State == nil {
		return false
	}
	switch n.GetKind() {
	case bodyv1.Notice_KIND_CREATED, bodyv1.Notice_KIND_INVITED, bodyv1.Notice_KIND_ADDED, bodyv1.Notice_KIND_JOINED:
	default:
		return false
	}
	for _, b := range n.GetMembers() {
		id := ident.AccountID(b)
		if old.State.Member(id) == nil || g.State != nil && g.State.WasMember(id) {
			return false
		}
	}
	return true
}
