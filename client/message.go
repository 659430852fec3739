package client

import (
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// State is how far a message has come. Later states include the earlier ones.
type State uint8

const (
	StateReceived  = State(store.StateReceived)  // a message of somebody else
	StateQueued    = State(store.StateQueued)    // in the durable outbox
	StateStored    = State(store.StateStored)    // a majority of the recipient's swarm has it on disk
	StateDelivered = State(store.StateDelivered) // a device of the recipient has it
	StateRead      = State(store.StateRead)
	StateFailed    = State(store.StateFailed) // it will not be sent; Receipt.Cause says why
)

var stateNames = [...]string{"received", "queued", "stored", "delivered", "read", "failed"}

// String returns the state's word in JSON and tables.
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

// Message is one message of a conversation, of others or of our own.
type Message struct {
	Seq           int64 // local order of arrival: a cursor for Filter.After
	ID            ident.MessageID
	Conversation  string // the peer's account ID (our own: note to self) or the group ID
	From          ident.AccountID
	FromName      string // what contacts or the sender's profile call them; may be empty
	Mine          bool
	Request       bool // the sender is not approved
	Unverified    bool // of a group: the account's certificates were not compared with the member's key yet
	Unsupported   bool // a newer version sent something that this one cannot show
	Text          string
	SentAt        time.Time // by the sender's clock
	StoredAt      time.Time // of others: when the mailbox took it; zero if that is not known
	ReceivedAt    time.Time // when this device fetched it
	Edited        bool
	Deleted       bool
	ReplyTo       *ident.MessageID
	ReplyToAuthor *ident.AccountID // of the message that ReplyTo names; nil if this one was deleted
	// A message of another author with the same ID came to this device first. Only Ref names this one.
	IDReused    bool
	Reactions   []Reaction
	Attachments []Attachment
	Link        *Link     // what the sender saw behind a link in the text; nil: nothing
	Played      bool      // a voice message of somebody else that a device of the account has played
	State       State     // of our own messages; StateReceived otherwise
	Cause       error     // StateFailed: why; StateQueued: what the last attempt met, if any
	ExpiresAt   time.Time // when it disappears; zero: never, or not before it is stored or read
	HandedOut   bool      // receive or listen --ack has printed it
	Mentions    []ident.AccountID
	MentionsMe  bool
	Automatic   bool // the sender marked it as a reply written by a program
	// not nil: nobody wrote it, it says what happened to the group; Text says it in words
	Notice *Notice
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
	Since        time.Time        // only messages of then or later
	Limit        int              // 0: no limit
	Newest       bool             // the Limit newest instead of the oldest; still returned oldest first
	NotHandedOut bool             // only messages of others that were not handed out
	ID           *ident.MessageID // only messages with this ID; each author can have one
	From         *ident.AccountID // only messages of this author
	IDPrefix     string           // only IDs that begin with these hex digits
	Around       int64            // Seq of a message: it stands in the middle of the Limit that are returned
}

// Messages returns the messages that f selects, oldest first, in one order on all devices of the account:
// ours stand where they were sent, those of others where they reached the mailbox. A group's conversation has
// the order of the group's mailbox, the same for all members. With f.After or f.NotHandedOut it is the order
// in which they came to this device.
func (c *Client) Messages(ctx context.Context, f Filter) (out []Message, err error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	q := store.Query{Conversation: f.Conversation, After: f.After, Limit: f.Limit, Newest: f.Newest,
		NotHandedOut: f.NotHandedOut, IDPrefix: f.IDPrefix, Sender: f.From}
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

// LastSeq returns the Seq of the message that came to this device last: a place for Filter.After to follow
// from.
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

// MarkHandedOut records that messages were given to the user, for Filter.NotHandedOut. It is on disk when it
// returns. If several unmarked messages have one ID, it marks the one that came first; MessageHandle.MarkHandedOut
// names a message exactly.
func (c *Client) MarkHandedOut(ctx context.Context, ids ...ident.MessageID) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		for _, id := range ids {
			tx.MarkHandedOut(id)
		}
		return nil
	})
}

// MarkHandedOut records that the message was given to the user, as Client.MarkHandedOut does.
func (h MessageHandle) MarkHandedOut(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return h.c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		tx.MarkHandedOutOf(h.ref.Author, h.ref.ID)
		return nil
	})
}

// message joins a row with what else is known of it.
func (c *Client) message(tx *store.Tx, r store.Message) Message {
	m := Message{Seq: r.Seq, ID: r.ID, Conversation: r.Conversation, From: r.Sender,
		FromName: c.people.Name(tx, r.Sender), Mine: r.Mine,
		Request: r.Request, Unverified: r.Unverified, Text: r.Text, SentAt: r.SentAt.Time(),
		ReceivedAt: r.ReceivedAt.Time(), Edited: r.Edited,
		Deleted: r.Deleted, ReplyTo: r.ReplyTo, State: State(r.State), Cause: causeOf(&r),
		ExpiresAt: r.ExpiresAt.Time(),
		HandedOut: r.HandedOut, MentionsMe: r.Mentioned, IDReused: tx.IDReused(&r)}
	if !r.Mine {
		m.StoredAt = r.StoredAt.Time()
	}
	if r.Deleted {
		return m
	}
	tx.Reactions(r.ID, r.Sender, r.Conversation, func(sender ident.AccountID, emoji string) {
		m.Reactions = append(m.Reactions, Reaction{Emoji: emoji, From: sender})
	})
	body, ok := content.DecodeBody(r.Body)
	if !ok {
		return m
	}
	m.Attachments = attachmentsOf(&m, content.Attachments(body))
	m.ReplyToAuthor = content.ReplyToAuthor(body)
	m.Played = !r.Mine && slices.ContainsFunc(m.Attachments, func(a Attachment) bool { return len(a.Waveform) > 0 }) &&
		tx.Played(r.ID, r.Sender)
	switch k := body.GetKind().(type) {
	case *bodyv1.Body_Text:
		m.Mentions, m.Link, m.Automatic = content.Mentioned(k.Text), linkOf(k.Text), k.Text.GetAutomatic()
	case *bodyv1.Body_Edit:
		m.Mentions = content.Mentioned(k.Edit.GetText())
	case *bodyv1.Body_Notice:
		n := conv.NoticeOf(k.Notice)
		m.Notice = &Notice{Kind: NoticeKind(n.Kind), By: n.By, Members: n.Members, Text: n.Text}
		m.Text = c.convs.NoticeText(tx, n)
	default:
		m.Unsupported = true
	}
	return m
}
