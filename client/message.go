package client

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// State is the delivery state of a message. Each state up to StateRead implies the earlier ones.
type State uint8

const (
	StateReceived  = State(store.StateReceived)  // another account's message
	StateQueued    = State(store.StateQueued)    // in the durable outbox
	StateStored    = State(store.StateStored)    // a majority of the recipient's swarm has it on disk
	StateDelivered = State(store.StateDelivered) // a device of the recipient has it
	StateRead      = State(store.StateRead)
	StateFailed    = State(store.StateFailed) // not sent, or expired undelivered; see Receipt.Cause
)

var stateNames = [...]string{"received", "queued", "stored", "delivered", "read", "failed"}

// String returns the state's name in JSON and tables.
func (s State) String() string {
	if int(s) >= len(stateNames) {
		return "unknown"
	}
	return stateNames[s]
}

// ParseState reads "queued", "stored", "delivered", "read" or "failed".
func ParseState(s string) (State, error) {
	for i, n := range stateNames {
		if n == s && State(i) >= StateQueued {
			return State(i), nil
		}
	}
	return 0, fault.New(fault.Invalid, "parse state", "%q, want stored, delivered or read", s)
}

// Message is a sent or received message.
type Message struct {
	Seq           int64 // local order of arrival: a cursor for Filter.After
	ID            ident.MessageID
	Conversation  string // the peer's account ID (our own: note to self) or the group ID
	From          ident.AccountID
	FromName      string // the sender's nickname or profile name; may be empty
	FromNamesake  bool   // see Contact.Namesake
	Mine          bool
	Request       bool // the sender is not approved
	Unverified    bool // the sender's key is not verified yet, or may be a removed device's
	Unsupported   bool // this version cannot show it: its kind is unknown, or it could not be decoded
	Text          string
	SentAt        time.Time // by the sender's clock
	StoredAt      time.Time // when the mailbox stored a received message; zero: unknown
	ReceivedAt    time.Time // when this device fetched it
	Edited        bool
	Deleted       bool
	ReplyTo       *ident.MessageID
	ReplyToAuthor *ident.AccountID // of the message that ReplyTo names; nil if this one was deleted
	// IDReused reports that another author's message with the same ID arrived first. Only Ref identifies this
	// one.
	IDReused    bool
	Reactions   []Reaction
	Attachments []Attachment
	Link        *Link     // the sender's preview of a link in the text, or nil
	Poll        *Poll     // nil unless it is a poll; Text then has the question and the numbered options
	Played      bool      // a received voice message that was played on any device
	State       State     // of sent messages; otherwise StateReceived
	Cause       error     // why it failed, or why the last attempt did while it is queued
	ExpiresAt   time.Time // when it disappears; zero: never, or not before it is stored or read
	Disappears  bool      // it has a timer, which may not have started
	HandedOut   bool      // see MessageHandle.MarkHandedOut
	Mentions    []ident.AccountID
	MentionsMe  bool // Mentions has this account
	MentionsAll bool // a moderator or an admin has mentioned every member
	ConcernsMe  bool // it mentions this account by name or, in a group, mentions everybody or answers one of its messages
	Automatic   bool // the sender marked it as a reply written by a program
	// PassedOnBy is set for a pinned message that predates the account's history in a group. That admin has sent it, and nothing
	// else shows that From wrote it.
	PassedOnBy *ident.AccountID
	// Folded is set if its author wrote or edited it while only admins could post: see Group.AdminsOnly. Show it only on request. It is
	// neither unread nor a mention, is not handed out, and arrives as an EventUpdate.
	Folded bool
	// QueuedElsewhere is set if it is queued on another device of the account. If that stays off, Resend sends it from this one.
	QueuedElsewhere bool
	// set for a group event or a call; Text describes it
	Notice *Notice
}

// Placeholder returns what to show in place of a message that cannot be shown: an Unsupported message with the same
// identity, times and state, and with nothing that its sender wrote.
func (m Message) Placeholder() Message {
	return Message{Seq: m.Seq, ID: m.ID, Conversation: m.Conversation, From: m.From, Mine: m.Mine, Request: m.Request,
		Unverified: m.Unverified, Unsupported: true, SentAt: m.SentAt, StoredAt: m.StoredAt, ReceivedAt: m.ReceivedAt,
		Deleted: m.Deleted, IDReused: m.IDReused, State: m.State, ExpiresAt: m.ExpiresAt, HandedOut: m.HandedOut, Folded: m.Folded}
}

// Reaction is one person's emoji on a message.
type Reaction struct {
	Emoji string
	From  ident.AccountID
}

// Filter selects messages. The zero Filter selects all, oldest first.
type Filter struct {
	Conversation string           // "": every conversation
	After        int64            // only messages with a larger Seq
	Since        time.Time        // only messages from this time on
	Limit        int              // 0: no limit
	Newest       bool             // the Limit newest instead of the oldest; still returned oldest first
	NotHandedOut bool             // only messages of others that were not handed out
	ID           *ident.MessageID // only messages with this ID; each author can have one
	From         *ident.AccountID // only messages of this author
	IDPrefix     string           // only IDs that begin with these hex digits
	Calls        bool             // only the rows of calls
	Unfolded     bool             // only messages that are not folded
	Around       int64            // Seq of a message to center the Limit messages on
}

// Messages returns the messages that f selects, oldest first, in the same order on all devices: sent messages
// by their sending time, received ones by their arrival in the mailbox. Groups use the order of the group's
// mailbox, which all members share. With f.After or f.NotHandedOut, the order is that of arrival on this
// device.
func (c *Client) Messages(ctx context.Context, f Filter) (out []Message, err error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	q := store.Query{Conversation: f.Conversation, After: f.After, Limit: f.Limit, Newest: f.Newest,
		NotHandedOut: f.NotHandedOut, IDPrefix: f.IDPrefix, Sender: f.From, Calls: f.Calls, Unfolded: f.Unfolded,
		Now: c.core.HidingTime()}
	if !f.Since.IsZero() {
		q.Since = unixms.Of(f.Since)
	}
	if f.ID != nil {
		q.IDPrefix = f.ID.String()
	}
	parts := []store.Query{q}
	if f.Around > 0 {
		before, behind := q, q
		before.UpTo, before.Newest, before.Limit = f.Around, true, (f.Limit+2)/2
		behind.Beyond, behind.Newest, behind.Limit = f.Around, false, f.Limit/2
		parts = []store.Query{before, behind}
	}
	err = c.core.View(func(tx *store.Tx) error {
		for _, q := range parts {
			rows, err := tx.Messages(q)
			if err != nil {
				return err
			}
			for _, r := range rows {
				out = append(out, c.message(tx, r))
			}
		}
		return nil
	})
	return out, err
}

// LastSeq returns the highest Seq, as a starting point for Filter.After.
func (c *Client) LastSeq(ctx context.Context) (seq int64, err error) {
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	err = c.core.View(func(tx *store.Tx) error {
		seq = tx.LastSeq()
		return tx.Err()
	})
	return seq, err
}

// MarkHandedOut records that the message was given to the user, for Filter.NotHandedOut. It is on disk when it
// returns.
func (h MessageHandle) MarkHandedOut(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return h.c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		tx.MarkHandedOut(h.ref.Author, h.ref.ID)
		return nil
	})
}

// message builds a Message from a row and its related data.
func (c *Client) message(tx *store.Tx, r store.Message) Message {
	return c.messageFrom(tx, r, c.sender(tx, &r))
}

// messageFrom is message for a row whose sender's name is known.
func (c *Client) messageFrom(tx *store.Tx, r store.Message, from people.Shown) Message {
	m := Message{Seq: r.Seq, ID: r.ID, Conversation: r.Conversation, From: r.Sender,
		FromName: from.Name, FromNamesake: from.Namesake, Mine: r.Mine,
		Request: r.Request, Unverified: r.Unverified, Text: r.Text, SentAt: r.SentAt.Time(),
		ReceivedAt: r.ReceivedAt.Time(), Edited: r.Edited,
		Deleted: r.Deleted, ReplyTo: r.ReplyTo, State: State(r.State), Cause: causeOf(&r),
		ExpiresAt: r.ExpiresAt.Time(), Disappears: r.ExpiresAt != 0 || r.ExpireAfter != 0,
		HandedOut: r.HandedOut, ConcernsMe: r.Mentioned && !r.Folded && !r.Mine, Folded: r.Folded,
		IDReused: tx.IDReused(&r), QueuedElsewhere: queuedElsewhere(tx, &r)}
	if !r.Mine {
		m.StoredAt = r.StoredAt.Time()
	}
	if r.Deleted {
		return m
	}
	if admin, ok := conv.PassedOnBy(tx, &r); ok {
		m.PassedOnBy = &admin
	}
	tx.Reactions(r.ID, r.Sender, r.Conversation, func(sender ident.AccountID, emoji string) {
		if content.IsEmoji(emoji) {
			m.Reactions = append(m.Reactions, Reaction{Emoji: emoji, From: sender})
		}
	})
	if !c.core.Failures.Try("read message "+r.ID.Short(), func() { c.addBody(tx, &m, &r) }) {
		return m.Placeholder()
	}
	return m
}

// addBody fills in the fields of m that its body determines.
func (c *Client) addBody(tx *store.Tx, m *Message, r *store.Message) {
	body, ok := content.DecodeBody(r.Body)
	if !ok {
		c.core.Failures.Note("read message "+m.ID.Short(), "its body is malformed")
		m.Unsupported = m.Text == ""
		return
	}
	m.Attachments = c.attachmentsOf(m, cmp.Or(r.StoredAt, r.SentAt), content.Attachments(body))
	for i, a := range m.Attachments {
		m.Attachments[i].InBackup = !a.Downloaded && c.backups.HasFile(tx, a.file)
	}
	m.ReplyToAuthor = content.ReplyToAuthor(body)
	m.Mentions = content.Mentioned(content.TextOf(body))
	m.MentionsMe = r.Mentioned && !r.Folded && slices.Contains(m.Mentions, c.core.Me)
	m.MentionsAll = content.TextOf(body).GetMentionsAll() && (r.Mentioned || r.Mine)
	m.Played = !m.Mine && slices.ContainsFunc(m.Attachments, func(a Attachment) bool { return len(a.Waveform) > 0 }) &&
		tx.Played(m.ID, m.From)
	m.Poll = pollOf(tx, r, content.TextOf(body))
	if m.Poll != nil && m.Poll.Closed {
		m.Edited = false // the edit is the closing
	}
	switch k := body.GetKind().(type) {
	case *bodyv1.Body_Text:
		m.Link, m.Automatic = linkOf(k.Text), k.Text.GetAutomatic()
	case *bodyv1.Body_Edit:
	case *bodyv1.Body_Notice:
		n := conv.NoticeOf(k.Notice)
		m.Notice = &Notice{Kind: NoticeKind(n.Kind), By: n.By, Members: n.Members, Text: n.Text, Call: n.Call,
			From: n.From, Until: n.Until}
		m.Text = c.convs.NoticeText(tx, r.Conversation, n)
	default:
		m.Unsupported = true
	}
}
