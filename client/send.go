package client

import (
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/text/plain"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Outgoing is a message to send.
type Outgoing struct {
	ID      ident.MessageID  // zero: drawn at random; a message that is repeated with its ID is sent once
	Text    string           // at most MaxText bytes; may be empty with Files
	ReplyTo *ident.MessageID // the message this one answers; see also [Client.Quoted]
	Expire  *Timer           // nil: the conversation's timer

	// ReplyToAuthor is the author of the message in ReplyTo. If nil, the first message with that ID is meant.
	ReplyToAuthor *ident.AccountID

	// Mentions lists at most MaxMentions accounts, which are notified even if they muted the conversation: see MuteScope.
	Mentions []ident.AccountID
	// MentionAll mentions every member of a group. It has an effect only if the sender is a moderator or an admin.
	MentionAll bool

	Files   []File       // uploaded before the message is sent
	Forward []Attachment // files of other messages, uploaded anew; at most MaxFiles in all, whose previews are shrunk to fit
	// Keep is the lifetime of the files on the nodes, from a minute to the cluster's limit. 0 means as long as the
	// message: see Client.KeepDays.
	Keep time.Duration

	Link *Link // preview of a link in Text, or nil

	Poll *OutgoingPoll // if set, Text, Files, Forward and Link must be empty

	// Automatic marks a reply written by a program. Bots do not reply to such messages by default.
	Automatic bool

	files []*bodyv1.Attachment // as encoded in the body
	poll  *bodyv1.Poll         // likewise
	wait  time.Duration        // until the message that forwards Files is due
}

// Sent identifies a message that Send has stored in the outbox.
type Sent struct {
	ID           ident.MessageID
	Conversation string
	QueuedAt     time.Time
	Existed      bool // the message was sent before under this ID; nothing was queued
}

// Receipt is the delivery state of a sent message.
type Receipt struct {
	ID           ident.MessageID
	Conversation string
	State        State
	Path         ident.Path // of the circuit that carried the acknowledged store; zero for notes to self
	Replicas     int        // minimum number of replicas that have it on disk
	Queued       time.Time
	Stored       time.Time // zero: not yet
	Delivered    time.Time
	Read         time.Time
	// Request reports that the recipient has not shown that they accept this account. Their mailbox keeps
	// only the newest requests; those that it drops are sent again once they accept.
	Request bool
	Cause   error // why it failed, or why the last attempt did while it is queued
}

// Send stores m in the durable outbox, approves the peer, and returns. A message to the own account is a note
// to self. Files are read to their end and stored, encrypted, in the profile. A forwarded one that is not on this device is
// downloaded first, as by OpenAttachment. Errors: Invalid (limits,
// including the cluster's for files), NotFound (an invalid or deleted account, or an unknown group), Denied (this
// device was revoked, or the account is not a member of the group or cannot post in it), Exists (the ID belongs to a
// message with another recipient, another text or other files; see also [ErrChangedSince]), errors from reading a file.
func (c *Client) Send(ctx context.Context, peer ident.Peer, m Outgoing) (Sent, error) {
	if err := ctx.Err(); err != nil {
		return Sent{}, err
	}
	if err := c.checkOutgoing(peer, &m); err != nil {
		return Sent{}, err
	}
	taken, err := c.sealFiles(ctx, &m)
	if err != nil {
		return Sent{}, err
	}
	var sent Sent
	err = c.core.Update(func(tx *store.Tx, fx *core.Effects) (err error) {
		fx.Kick(peer)
		sent, err = c.sentBefore(tx, peer, &m)
		if err != nil || sent.Existed {
			return err
		}
		if err := c.mayPost(tx, "send message", peer); err != nil {
			return err
		}
		c.files.Attach(tx, fx, m.ID, taken, m.files)
		sent, err = c.queue(tx, fx, peer, m)
		return err
	})
	if err != nil || sent.Existed {
		c.files.Forget(taken)
	}
	if err != nil {
		return Sent{}, err
	}
	return sent, nil
}

func (c *Client) checkOutgoing(peer ident.Peer, m *Outgoing) error {
	if err := c.checkWrite("send message", peer); err != nil {
		return err
	}
	if err := encodePoll(m); err != nil {
		return err
	}
	if m.Expire != nil {
		if err := (*conv.Timer)(m.Expire).Check(); err != nil {
			return err
		}
	}
	switch {
	case plain.Blank(m.Text) && len(m.Files)+len(m.Forward)+len(m.files) == 0:
		return fault.New(fault.Invalid, "send message", "the text is empty")
	case len(m.Text) > content.MaxText:
		return fault.New(fault.Invalid, "send message", "text of %d bytes, want at most %d", len(m.Text),
			content.MaxText).Because(reason.TextTooLong)
	case !utf8.ValidString(m.Text):
		return fault.New(fault.Invalid, "send message", "the text is not UTF-8")
	}
	if m.Link != nil && !content.ValidLink(m.Link.body(), m.Text) {
		return fault.New(fault.Invalid, "send message", "the link preview is too large or matches no link "+
			"in the text")
	}
	if err := checkMentions(m); err != nil {
		return err
	}
	if err := c.checkFiles(m); err != nil {
		return err
	}
	if m.ID == (ident.MessageID{}) {
		rand.Read(m.ID[:])
	}
	return nil
}

// queue stores a message and queues its deliveries.
func (c *Client) queue(tx *store.Tx, fx *core.Effects, to ident.Peer, m Outgoing) (sent Sent, err error) {
	if id, ok := to.(ident.GroupID); ok {
		s, err := c.groups.Queue(tx, fx, id, conv.Outgoing{ID: m.ID, Text: m.Text, ReplyTo: m.ReplyTo,
			Expire: (*conv.Timer)(m.Expire), Mentions: m.Mentions, MentionAll: m.MentionAll, Files: m.files,
			Link: m.Link.body(), ReplyToAuthor: m.ReplyToAuthor, Automatic: m.Automatic, Poll: m.poll})
		return Sent(s), err
	}
	peer := ident.AccountID(to.Key())
	ms := tx.After(to.String(), c.convs.EarliestDate(tx, to.String(), unixms.Of(fx.Now)))
	p, err := c.people.Get(tx, peer)
	if err != nil {
		return sent, err
	}
	if p.Certs.Deleted() {
		return sent, people.ErrDeleted("send message", peer)
	}
	if c.people.Contested(tx, &p.Peer) {
		return sent, people.ErrContested(peer)
	}
	body, err := c.composeText(tx, &p, m)
	if err != nil {
		return sent, err
	}
	row := store.Message{ID: m.ID, Sender: c.core.Me, Conversation: peer.String(), Mine: true,
		Text: m.Text, Body: body,
		SentAt: ms, ReceivedAt: ms, ReplyTo: m.ReplyTo, HandedOut: true, State: store.StateQueued}
	self := peer == c.core.Me
	if self && !c.core.Keys.ManyDevices() && !tx.FilesWait(m.ID) {
		row.State, row.StoredAt = store.StateStored, ms // no other devices, so storing it locally is enough
	}
	sent = Sent{ID: m.ID, Conversation: row.Conversation, QueuedAt: fx.Now}
	c.convs.SetExpiry(tx, &row, c.convs.ExpireOf(tx, peer, (*conv.Timer)(m.Expire)), ms)
	if !tx.AddMessage(&row) {
		s, err := c.convs.SentBefore(tx, m.ID)
		return Sent(s), err
	}
	if !self {
		dirty, err := c.people.Approve(tx, &p, ms)
		if err != nil {
			return sent, err
		}
		if dirty {
			fx.Kick(c.core.Me)
		}
		if err := c.queueMail(tx, &p, store.Delivery{Kind: store.DeliveryMessage, Peer: peer.Key(),
			Message: m.ID,
			SentAt:  ms, Body: body, Due: conv.Due(tx, m.ID)}, fx.Now); err != nil {
			return sent, err
		}
	}
	c.convs.EndDraft(tx, row.Conversation, ms)
	if c.core.Keys.ManyDevices() {
		if !self {
			c.convs.ShowQueued(tx, &row)
		}
		c.convs.QueueCopy(tx, conv.Copy{Held: !self, SentCopy: account.SentCopy{To: peer.Key(), ID: m.ID,
			SentAt: ms, Certs: p.Certs, Body: body}})
		fx.Kick(c.core.Me)
	}
	c.people.Save(tx, p)
	c.convs.EmitQueued(fx, &row)
	return sent, tx.Err()
}

// queueMail queues the delivery to the recipient. If the keys are available it is encrypted right away, so
// that sending needs no second transaction.
func (c *Client) queueMail(tx *store.Tx, p *people.Person, delivery store.Delivery, now time.Time) error {
	if p.Sealable(now) && delivery.Due != store.Held {
		if err := c.people.SealFor(tx, p, &delivery, now); errors.Is(err, fault.Invalid) || errors.Is(err, fault.Denied) {
			return err
		}
	}
	if delivery.Due != store.Held {
		c.convs.SendReceiptsAlong(tx, delivery.Peer, unixms.Of(now))
	}
	tx.AddDelivery(&delivery)
	return nil
}

// composeText encodes a text message, with this account's profile if the recipient lacks its latest version.
func (c *Client) composeText(tx *store.Tx, p *people.Person, m Outgoing) ([]byte, error) {
	text := &bodyv1.Text{Text: m.Text, Mentions: content.MentionBytes(m.Mentions), Attachments: m.files,
		LinkPreview: m.Link.body(), Automatic: m.Automatic, Poll: m.poll}
	if m.ReplyTo != nil {
		q, err := conv.Quote(tx, p.Account, *m.ReplyTo, m.ReplyToAuthor)
		if err != nil {
			return nil, err
		}
		text.Quote = q
	}
	text, err := content.Fit(text)
	if err != nil {
		return nil, err
	}
	b := &bodyv1.Body{Kind: &bodyv1.Body_Text{Text: text}, Expire: c.convs.ExpireOf(tx, p.Account,
		(*conv.Timer)(m.Expire))}
	c.people.AttachProfile(tx, p, b)
	out, err := proto.Marshal(b)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, "encode message", err)
	}
	return out, nil
}

// Receipt returns the delivery state of a sent message.
func (c *Client) Receipt(ctx context.Context, id ident.MessageID) (r Receipt, err error) {
	if err := ctx.Err(); err != nil {
		return r, err
	}
	err = c.core.View(func(tx *store.Tx) error {
		m, ok := tx.MessageOf(c.core.Me, id)
		if !ok {
			return fault.New(fault.NotFound, "find message "+id.Short(), "not sent from this account")
		}
		r = c.receiptOf(tx, m)
		return nil
	})
	return r, err
}

func (c *Client) receiptOf(tx *store.Tx, m store.Message) Receipt {
	r := Receipt{ID: m.ID, Conversation: m.Conversation, State: State(m.State), Path: m.Path,
		Replicas: m.Replicas, Queued: m.SentAt.Time(),
		Stored: m.StoredAt.Time(), Delivered: m.DeliveredAt.Time(), Read: m.ReadAt.Time()}
	r.Cause = causeOf(&m)
	if id, err := ident.ParseAccountID(m.Conversation); err == nil && id != c.core.Me && m.DeliveredAt == 0 {
		p, _ := c.people.Get(tx, id)
		r.Request = p.Access.IsZero() && !tx.HasReceived(m.Conversation) // writing to an account accepts it
	}
	return r
}

// causeOf returns why an own message failed or is still queued, or nil if no attempt has failed.
func causeOf(m *store.Message) error {
	kind, text, ok := strings.Cut(m.Cause, "\x00")
	if !ok || m.State != store.StateQueued && m.State != store.StateFailed {
		return nil
	}
	return fault.New(conv.CauseKind(kind), "", "%s", text).WithReason(reason.InStored(text))
}

// Wait returns once message id has reached state. The Receipt is valid even with an error. Errors: the cause
// if the message failed; Limited if the recipient's mailbox is full; Unavailable if the cluster is
// unreachable, or if ctx ends after an attempt failed for that reason; otherwise ctx's error. Unless it has
// failed, the message stays queued and is retried.
func (c *Client) Wait(ctx context.Context, id ident.MessageID, state State) (Receipt, error) {
	sub := c.Events()
	defer sub.Close()
	for {
		r, err := c.Receipt(context.WithoutCancel(ctx), id) // filled in even if ctx is over
		if err != nil {
			return r, err
		}
		switch {
		case r.State == StateFailed:
			return r, r.Cause
		case r.State >= state:
			return r, nil
		case errors.Is(r.Cause, fault.Limited):
			return r, r.Cause
		}
		changed := c.core.Link.Changed.Watch()
		if _, cause := c.core.Link.Get(); cause != nil && r.State == StateQueued {
			return r, cause
		}
		if behind := c.behindFor(r.Conversation); behind != nil && r.State == StateQueued && r.Conversation != c.core.Me.String() {
			return r, behind
		}
		if err := sub.nextOf(ctx, func(e Event) bool { return e.Kind == EventState && e.Receipt.ID == id },
			changed); err != nil {
			if r, rerr := c.Receipt(context.WithoutCancel(ctx), id); rerr == nil && r.Cause != nil {
				return r, r.Cause
			}
			if absent := c.out.CheckPresent(r.Conversation); absent != nil && r.State == StateQueued {
				return r, absent // it waits behind another delivery, and has had no attempt of its own
			}
			return r, err
		}
	}
}

// Limits of a message. Larger things are attachments.
const (
	MaxText     = 65_536 // bytes of a text
	MaxMentions = 100    // mentioned accounts
)
