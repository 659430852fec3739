package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"math"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Conversation is one row of the conversation list.
type Conversation struct {
	ID         string // account or group ID
	Type       string // "direct", "group" or "self"
	Name       string
	Unread     int
	Mentions   int  // unread messages with Message.ConcernsMe; they count in a muted conversation, too
	Marked     bool // marked unread by the user
	LastAt     time.Time
	LastText   string
	Namesake   bool // see Contact.Namesake
	Request    bool
	Pinned     bool
	Archived   bool
	Hidden     bool
	MutedUntil time.Time
	MuteScope  MuteScope
	StartedAt  time.Time
	Timer      Timer
	Draft      string
	Status     GroupStatus // of a group
	Stranded   bool        // see Group.Stranded
	Held       bool        // messages wait because of Group.Revived
	ReadOnly   bool        // only admins can post in the group, and this account cannot: see Group.CanPost
	// JoinRequests counts the people who wait for this account, as an admin, to let them into the group.
	JoinRequests int
}

// forever is the last millisecond of the year 9999.
const forever = 253_402_300_799_999

// Forever is the latest time until which a conversation can be muted.
func Forever() time.Time { return time.UnixMilli(forever) }

// Conversations returns the conversations that are not hidden: pinned ones first, then the most recent.
func (c *Client) Conversations(ctx context.Context) ([]Conversation, error) {
	return c.ListConversations(ctx, ConversationFilter{})
}

// ConversationFilter selects a part of the conversation list.
type ConversationFilter struct {
	Hidden bool // include hidden conversations
	Limit  int  // the maximum number, which also bounds the work; 0: all
}

// ListConversations is like Conversations for those that f selects.
func (c *Client) ListConversations(ctx context.Context, f ConversationFilter) ([]Conversation, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	var out []Conversation
	full := func() bool { return f.Limit > 0 && len(out) >= f.Limit }
	err := c.core.View(func(tx *store.Tx) error {
		for _, best := range c.atBest(tx) {
			if full() && inListOrder(best, out[f.Limit-1].place()) > 0 {
				break
			}
			v, listed := c.conversationOf(tx, best.peer)
			if listed && (f.Hidden || !v.Hidden) {
				i, _ := slices.BinarySearchFunc(out, v.place(), func(o Conversation, p place) int {
					return inListOrder(o.place(), p)
				})
				out = slices.Insert(out, i, v)
			}
		}
		return tx.Err()
	})
	if full() {
		out = out[:f.Limit]
	}
	return out, err
}

// place is the sort key of a conversation in the list.
type place struct {
	id     string
	pinned bool
	at     unixms.Time
	peer   ident.Peer
}

func (v *Conversation) place() place {
	return place{id: v.ID, pinned: v.Pinned, at: unixms.Of(v.lastAt())}
}

// CompareConversations orders conversations as the list does, for a caller that updates single rows of it.
func CompareConversations(a, b Conversation) int { return inListOrder(a.place(), b.place()) }

func inListOrder(a, b place) int {
	switch {
	case a.pinned == b.pinned:
		return cmp.Or(cmp.Compare(b.at, a.at), cmp.Compare(a.id, b.id))
	case a.pinned:
		return -1
	}
	return 1
}

// atBest returns an upper bound on each conversation's place, in list order. It reads no messages.
func (c *Client) atBest(tx *store.Tx) (all []place) {
	times := tx.ConversationTimes()
	// A device that was linked or restored knows conversations whose messages it does not have.
	for _, subject := range c.core.Docs(tx).Subjects(devicesync.Conversations) {
		id := hex.EncodeToString([]byte(subject))
		times[id] = max(times[id], c.core.Millis(tx, devicesync.ConvStartedAt, subject))
	}
	for _, id := range tx.DraftConversations() {
		times[id] = max(times[id], 0)
	}
	for _, id := range tx.GroupIDs() {
		g, _ := tx.Group(id)
		times[id.String()] = max(times[id.String()], g.Since)
	}
	for id, at := range times {
		if peer, err := ident.ParsePeer(id); err == nil {
			pinned := c.core.IsTrue(tx, devicesync.ConvPinned, conv.SubjectOfPeer(peer))
			all = append(all, place{id, pinned, at, peer})
		}
	}
	slices.SortFunc(all, inListOrder)
	return all
}

// lastAt returns the time of the conversation's latest activity.
func (v *Conversation) lastAt() time.Time {
	if v.LastAt.IsZero() {
		return v.StartedAt
	}
	return v.LastAt
}

// conversationOf returns the list row for peer, or false if it is not listed.
func (c *Client) conversationOf(tx *store.Tx, peer ident.Peer) (Conversation, bool) {
	id := peer.String()
	row, ok := tx.Conversation(id, c.convs.ReadUpTo(tx, id), c.core.HidingTime())
	ok = ok || c.core.Docs(tx).Has(devicesync.Conversations, conv.SubjectOfPeer(peer))
	if group, isGroup := peer.(ident.GroupID); isGroup {
		ok = ok || c.groups.IsOpen(tx, group)
	}
	row.ID = id
	v := c.conversation(tx, row)
	return v, ok || v.Draft != ""
}

func (c *Client) conversation(tx *store.Tx, r store.ConversationRow) Conversation {
	subject := conv.SubjectOf(r.ID)
	muted, scope := c.convs.Mute(tx, subject)
	out := Conversation{ID: r.ID, Type: "direct", Unread: r.Unread, Mentions: r.Mentions,
		LastAt: r.Last.Placed.Time(), LastText: c.convs.TextOf(tx, &r.Last), Request: r.Last.Request,
		Pinned: c.core.IsTrue(tx, devicesync.ConvPinned,
			subject), Archived: c.core.IsTrue(tx, devicesync.ConvArchived, subject),
		Marked: c.core.IsTrue(tx, devicesync.ConvUnread, subject), MutedUntil: muted.Time(), MuteScope: MuteScope(scope),
		StartedAt: c.core.Millis(tx, devicesync.ConvStartedAt, subject).Time()}
	if b, ok := c.core.Docs(tx).Get(devicesync.ConvHidden, subject); ok {
		if h, ok := devicesync.UnpackHidden(b); ok {
			at := content.Capped(h.At, c.core.Docs(tx).ChangedAt(devicesync.ConvHidden, subject))
			later := r.Last.MailboxSeq > h.Seq || r.Last.StoredAt > content.Capped(math.MaxInt64, at)
			out.Hidden = !(r.Last.Mine && r.Last.SentAt > at || !r.Last.Mine && later)
		}
	}
	out.Draft, _ = tx.Draft(r.ID)
	id, err := ident.ParseAccountID(r.ID)
	if err != nil {
		c.inGroup(tx, &out)
		return out
	}
	if id == c.core.Me {
		out.Type = "self"
	}
	shown := c.people.Direct(tx, id)
	out.Name, out.Namesake, out.Timer = shown.Name, shown.Namesake, Timer(c.convs.TimerOf(tx, id))
	return out
}

// inGroup fills in the fields of v that come from its group.
func (c *Client) inGroup(tx *store.Tx, v *Conversation) {
	v.Type = "group"
	id, err := ident.ParseGroupID(v.ID)
	if err != nil {
		return
	}
	h, err := c.groups.Heading(tx, id)
	if err != nil {
		return
	}
	v.Name, v.Status, v.Request, v.Timer = h.Name, GroupStatus(h.Status), h.Status == groupchat.Invited,
		Timer(h.Timer)
	v.JoinRequests, v.Stranded = h.Requests, h.Stranded
	v.ReadOnly, v.Held = h.ReadOnly, h.Held
	if v.StartedAt.IsZero() {
		v.StartedAt = h.Since
	}
}

// changeDocuments runs f to change a peer's entries in the documents, and queues the changes for other
// devices.
func (c *Client) changeDocuments(ctx context.Context, op string, peer ident.Peer,
	f func(tx *store.Tx, fx *core.Effects, now unixms.Time) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := c.core.Keys.CheckActive(op); err != nil {
		return err
	}
	if err := c.checkPeer(peer); err != nil {
		return err
	}
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		before := c.core.Docs(tx).Revision()
		if err := f(tx, fx, unixms.Of(fx.Now)); err != nil || c.core.Docs(tx).Revision() == before {
			return err
		}
		c.convs.ConversationChanged(fx, peer.String())
		return c.core.SaveDocuments(tx)
	})
}

// checkPeer validates an account or group ID. Errors: NotFound.
func (c *Client) checkPeer(peer ident.Peer) error {
	switch peer := peer.(type) {
	case ident.AccountID:
		return c.people.CheckID(peer)
	case ident.GroupID:
		_, err := account.GroupMailboxOf(peer, c.core.Cluster.ID)
		return err
	}
	return fault.New(fault.Invalid, "find peer", "the peer is neither an account nor a group")
}

// checkWrite returns an error unless this device may send to peer.
func (c *Client) checkWrite(op string, peer ident.Peer) error {
	if err := c.core.Keys.CheckActive(op); err != nil {
		return err
	}
	if err := c.checkPeer(peer); err != nil {
		return err
	}
	return c.core.View(func(tx *store.Tx) error { return c.mayWrite(tx, op, peer) })
}

// mayWrite returns an error if peer is blocked.
func (c *Client) mayWrite(tx *store.Tx, op string, peer ident.Peer) error {
	if id, ok := peer.(ident.AccountID); ok && c.people.Blocked(tx, id) {
		return people.ErrBlocked(op, id)
	}
	return nil
}

// mayPost returns Denied if peer is a group in which only others can post.
func (c *Client) mayPost(tx *store.Tx, op string, peer ident.Peer) error {
	if id, ok := peer.(ident.GroupID); ok {
		return c.groups.CheckPost(tx, op, id)
	}
	return nil
}

// tryConfirm has a second replica confirm a conversation's latest envelopes, if one responds quickly. Call it
// before changes that write a sequence number from cursorOf into the documents.
func (c *Client) tryConfirm(ctx context.Context, peer ident.Peer) {
	ctx, stop := context.WithTimeout(ctx, time.Second) // the user is waiting
	defer stop()
	if id, ok := peer.(ident.GroupID); ok {
		c.groups.TryConfirm(ctx, id)
		return
	}
	c.in.TryConfirm(ctx)
}

// unproven is how far beyond the confirmed position a sequence number is trusted if no second replica could
// be asked. Marking as read or clearing then works immediately, and a fabricated number does little harm.
const unproven = 1 << 10

// cursorOf returns a conversation's position in the mailbox that carries it: the group's or the account's.
func (c *Client) cursorOf(tx *store.Tx, peer ident.Peer) envelope.Seq {
	t, cursor := core.UnconfirmedOf(tx)
	base := envelope.Seq(0) // the position of the mailbox's start
	if id, ok := peer.(ident.GroupID); ok {
		g, _ := tx.Group(c.groups.Newest(tx, id))
		// At least 1, for an invitation that precedes all envelopes.
		t, cursor = core.DecodeUnconfirmed(g.Tail, g.Cursor), max(g.Cursor, 1)
		base = c.groups.Position(tx, g.ID, 0)
	}
	most := max(t.From, envelope.Seq(c.core.NowMS())) // numbers jump to the time, as after an election
	newest := tx.LastPosition(peer.String())          // the cursor may have been rewound for a reread
	if n := max(base+cursor, newest); n <= base+most+unproven {
		return n
	}
	return base + max(t.From, 1)
}

// keepGroupListed gives a joined group an entry in the documents, as a direct conversation has from its start.
// A cleared conversation without one counts as deleted.
func (c *Client) keepGroupListed(tx *store.Tx, peer ident.Peer, now unixms.Time) error {
	v, listed := c.conversationOf(tx, peer)
	if !listed || v.Status != GroupJoined {
		return nil
	}
	started := devicesync.Uint(uint64(unixms.Of(v.StartedAt)))
	return c.core.Docs(tx).Set(now, devicesync.ConvStartedAt, conv.SubjectOfPeer(peer), started)
}

// clear removes the messages of a conversation that this device has had the chance to show.
func (c *Client) clear(tx *store.Tx, fx *core.Effects, peer ident.Peer) error {
	now, shown := unixms.Of(fx.Now), tx.NewestShown(peer.String())
	seq := c.cursorOf(tx, peer)
	for _, removal := range c.convs.RemovalsOfClearing(tx, peer.String()) {
		s := conv.Origin{By: c.core.Me, Conversation: peer.String(), Stamp: store.Stamp{At: now}}
		rand.Read(s.Stamp.Change[:])
		body := &bodyv1.Body{Kind: &bodyv1.Body_Removal{Removal: removal}}
		raw, err := c.queueChange(tx, "clear conversation", peer, s.Stamp, body)
		if err != nil {
			return err
		}
		c.convs.ApplyChange(tx, fx, s, body, raw)
		fx.Kick(c.core.Me)
	}
	// The end of the draft is not dated by the clock, so it spares a later one that this device has not shown.
	if err := c.convs.SetDraft(tx, fx, peer, "", 0); err != nil {
		return err
	}
	return c.convs.Clear(tx, peer.String(), seq, shown, now)
}

// acceptance returns the body that accepts a request, and that also serves as a greeting.
func acceptance() *bodyv1.Body {
	return &bodyv1.Body{Kind: &bodyv1.Body_RequestResponse{RequestResponse: &bodyv1.RequestResponse{Accepted: true}}}
}

// sendAccepted queues the acceptance of a request, with this account's profile.
func (c *Client) sendAccepted(tx *store.Tx, p *people.Person, now unixms.Time) error {
	body := acceptance()
	c.people.AttachProfile(tx, p, body)
	return c.queueQuiet(tx, p.Account, body, now.Time())
}

// announceProfile queues this account's profile for all its contacts, which otherwise get it with the next message.
func (c *Client) announceProfile(tx *store.Tx, fx *core.Effects) error {
	for _, subject := range c.core.Docs(tx).Subjects(devicesync.Contacts) {
		if len(subject) != len(ident.AccountID{}) {
			continue
		}
		p, err := c.people.Get(tx, ident.AccountID([]byte(subject)))
		if err != nil || !p.Approved || p.Certs == nil || c.people.Blocked(tx, p.Account) {
			continue
		}
		if err := c.sendAccepted(tx, &p, unixms.Of(fx.Now)); err != nil {
			return err
		}
		c.people.Save(tx, p)
		fx.Kick(p.Account)
	}
	return tx.Err()
}
