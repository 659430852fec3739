package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Scheduled messages are stored in a document that the account's devices share. The device that created a
// message sends it; once it is overdue by othersAfter, any other device does. Concurrent sends are
// deduplicated by the message ID.

// The files of a scheduled message are attached to a note to self, which uploads them and reaches all devices
// and their event subscribers. The message forwards the files, and the note is then deleted.

// filesWithin is how far ahead a message with files can be scheduled. They wait on the nodes meanwhile.
const filesWithin = 7 * 24 * time.Hour

// othersAfter is how long other devices wait for the creating device to send a message.
const othersAfter = time.Minute

// Scheduled is a message to be sent later.
type Scheduled struct {
	ID   ident.MessageID
	Peer ident.Peer
	At   time.Time
	Text string
	// Files are sent with the message. Until then they are stored in a note to self.
	Files []Attachment
	// Held is set if it is not sent before the answer to [Devices.AsksAboutIntruder].
	Held bool
	// Existed is set by Schedule if the message was scheduled or sent before under its ID. It keeps its time.
	Existed bool

	device ident.DeviceID  // the device that created it
	note   ident.MessageID // the note to self with the files; zero: none
	lost   bool            // this device does not have the note
	out    Outgoing
}

// Schedule sends a message at a time, or as soon afterwards as a device of the account runs. Any device can
// cancel it until then. A message with files must be due within a week. Errors: those of Send; Invalid (the
// time has passed or is too late for files, or the text exceeds about 8,000 bytes).
func (c *Client) Schedule(ctx context.Context, peer ident.Peer, m Outgoing, at time.Time) (Scheduled, error) {
	const op = "schedule message"
	if err := ctx.Err(); err != nil {
		return Scheduled{}, err
	}
	if err := c.checkOutgoing(peer, &m); err != nil {
		return Scheduled{}, err
	}
	if s, err := c.scheduledBefore(ctx, peer, m); err != nil || s.Existed { // even if its time has passed since
		return s, err
	}
	switch files, now := len(m.Files)+len(m.Forward) > 0, c.core.Net.Now(); {
	case !at.After(now):
		return Scheduled{}, fault.New(fault.Invalid, op, "%s has passed", at.Format(time.RFC3339)).
			Because(reason.TimePassed)
	case files && at.Sub(now) > filesWithin:
		return Scheduled{}, fault.New(fault.Invalid, op,
			"a message with files can be scheduled at most 7 days ahead, because its files wait on the nodes").
			Because(reason.FilesScheduledLate)
	case files && m.Keep != 0 && at.Sub(now) >= m.Keep:
		return Scheduled{}, fault.New(fault.Invalid, op, "the message's files would have expired by then").
			Because(reason.FilesScheduledLate)
	}
	if err := c.core.View(func(tx *store.Tx) error { return c.mayPost(tx, op, peer) }); err != nil {
		return Scheduled{}, err
	}
	s := Scheduled{ID: m.ID, Peer: peer, At: at, Text: m.Text, device: c.core.Keys.Device(), out: m}
	b, err := s.encode()
	if err == nil && len(b) > devicesync.MaxValue && m.Link != nil { // drop the preview
		s.out.Link = nil
		b, err = s.encode()
	}
	if err == nil && len(b) > devicesync.MaxValue {
		err = fault.New(fault.Invalid, op, "the message is %d bytes too long to be scheduled",
			len(b)-devicesync.MaxValue).Because(reason.TextTooLong)
	}
	if err == nil && len(m.Files)+len(m.Forward) > 0 {
		if err = c.noteFiles(ctx, &s); err == nil {
			b, err = s.encode()
		}
	}
	if err != nil {
		return s, err
	}
	return s, c.changeDocuments(ctx, op, peer, func(tx *store.Tx, fx *core.Effects, now unixms.Time) error {
		if id, ok := peer.(ident.AccountID); ok {
			if p, err := c.people.Get(tx, id); err == nil && p.Certs.Deleted() {
				return people.ErrDeleted(op, id)
			}
		}
		if other, used := c.scheduledUnder(tx, m.ID); used { // by a concurrent call
			return c.checkRepeats(tx, peer, &s.out, other.Peer, &other.out)
		}
		fx.Then(c.core.Wake)
		if l := s.out.Link; l != nil && len(l.Picture) > 0 {
			err := c.core.Docs(tx).Set(now, devicesync.ScheduledPicture, string(m.ID[:]), l.Picture)
			if err != nil {
				return err
			}
		}
		return c.core.Docs(tx).Set(now, devicesync.ScheduledMessage, string(m.ID[:]), b)
	})
}

// Scheduled returns the scheduled messages, earliest first.
func (c *Client) Scheduled(ctx context.Context) (out []Scheduled, err error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	err = c.core.View(func(tx *store.Tx) error {
		out = c.allScheduled(tx)
		return tx.Err()
	})
	return out, err
}

// Unschedule cancels a scheduled message. Errors: NotFound (no such message, or it was sent).
func (c *Client) Unschedule(ctx context.Context, id ident.MessageID) error {
	const op = "cancel scheduled message"
	var s Scheduled
	err := c.changeDocuments(ctx, op, c.core.Me, func(tx *store.Tx, _ *core.Effects, now unixms.Time) error {
		b, _ := c.scheduledValue(tx, string(id[:]))
		if len(b) == 0 {
			return fault.New(fault.NotFound, op, "no scheduled message has the ID %s; it may have been sent",
				id.Short()).Because(reason.AlreadySent)
		}
		s, _ = decodeScheduled(id, b)
		return c.core.Docs(tx).Remove(now, devicesync.Scheduled, string(id[:]))
	})
	if err == nil && s.note != (ident.MessageID{}) {
		note := c.Message(Ref{c.core.Me, s.note})
		if _, err = note.DeleteForEveryone(ctx); err == nil { // also deletes the files from the nodes
			_, err = note.Delete(ctx)
		}
		if errors.Is(err, fault.NotFound) {
			err = nil
		}
	}
	return err
}

// noteFiles puts the files of a message into a note to self.
func (c *Client) noteFiles(ctx context.Context, s *Scheduled) error {
	sent, err := c.Send(ctx, c.core.Me, Outgoing{Files: s.out.Files, Forward: s.out.Forward, Keep: s.out.Keep,
		wait: s.At.Sub(c.core.Net.Now()),
		Text: "files for a message scheduled at " + s.At.UTC().Format("2006-01-02 15:04 MST")})
	if err != nil {
		return err
	}
	s.note, s.out.Files, s.out.Forward, s.out.Keep = sent.ID, nil, nil, 0
	return c.core.View(func(tx *store.Tx) error {
		c.findFiles(tx, s)
		return tx.Err()
	})
}

// findFiles loads a scheduled message's files from its note to self.
func (c *Client) findFiles(tx *store.Tx, s *Scheduled) {
	if s.note == (ident.MessageID{}) {
		return
	}
	m, ok := tx.MessageOf(c.core.Me, s.note)
	if body, readable := content.DecodeBody(m.Body); ok && readable {
		s.Files = c.attachmentsOf(&Message{ID: s.note, From: c.core.Me}, m.SentAt, content.Attachments(body))
		s.out.files = nil
		for _, f := range s.Files {
			s.out.files = append(s.out.files, c.scheduledFile(f))
		}
	}
	s.lost = len(s.Files) == 0
}

// encode returns at u64 | device 16 | peer 33 | ID of the note with the files 16 | Body, without the link
// preview's picture, which is stored in a separate field.
func (s *Scheduled) encode() ([]byte, error) {
	text := &bodyv1.Text{Text: s.out.Text, Mentions: content.MentionBytes(s.out.Mentions),
		MentionsAll: s.out.MentionAll, Automatic: s.out.Automatic, Poll: s.out.poll}
	if l := s.out.Link; l != nil {
		text.LinkPreview = (&Link{URL: l.URL, Title: l.Title, About: l.About}).body()
	}
	if s.out.ReplyTo != nil {
		author := cmp.Or(s.out.ReplyToAuthor, &ident.AccountID{})
		text.Quote = &bodyv1.Quote{MessageId: s.out.ReplyTo[:], Author: author[:]}
	}
	body := &bodyv1.Body{Kind: &bodyv1.Body_Text{Text: text}}
	if s.out.Expire != nil {
		body.Expire = conv.Timer(*s.out.Expire).Body()
	}
	b, err := proto.Marshal(body)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, "encode message", err)
	}
	key := s.Peer.Key()
	head := binary.BigEndian.AppendUint64(nil, uint64(unixms.Of(s.At)))
	return slices.Concat(head, s.device[:], key[:], s.note[:], b), nil
}

func decodeScheduled(id ident.MessageID, b []byte) (s Scheduled, ok bool) {
	const toPeer = 8 + len(ident.DeviceID{})
	const toNote = toPeer + len(ident.PeerKey{})
	const head = toNote + len(ident.MessageID{})
	if len(b) < head {
		return s, false
	}
	body, ok := content.DecodeBody(b[head:])
	peer, known := ident.PeerOf(ident.PeerKey(b[toPeer:toNote]))
	if !ok || body.GetText() == nil || !known {
		return s, false
	}
	s = Scheduled{ID: id, Peer: peer, At: unixms.Time(binary.BigEndian.Uint64(b)).Time(),
		Text: body.GetText().GetText(), device: ident.DeviceID(b[8:]),
		note: ident.MessageID(b[toNote:])}
	out, err := outgoingOf(&store.Message{ID: id, Text: s.Text, ReplyTo: content.ReplyTo(body), Body: b[head:]})
	s.out = out
	return s, err == nil
}

// scheduledValue returns an encoded scheduled message, or nil.
func (c *Client) scheduledValue(tx *store.Tx, subject string) (b []byte, held bool) {
	if b, _ = c.core.Docs(tx).Get(devicesync.ScheduledMessage, subject); len(b) > 0 {
		return b, false
	}
	return c.core.Docs(tx).Get(devicesync.ScheduledHeld, subject)
}

// scheduledUnder returns the scheduled message with an ID.
func (c *Client) scheduledUnder(tx *store.Tx, id ident.MessageID) (Scheduled, bool) {
	b, held := c.scheduledValue(tx, string(id[:]))
	s, ok := decodeScheduled(id, b)
	if !ok {
		return Scheduled{}, false
	}
	s.Held = held
	c.findFiles(tx, &s)
	if s.out.Link != nil {
		s.out.Link.Picture, _ = c.core.Docs(tx).Get(devicesync.ScheduledPicture, string(id[:]))
	}
	return s, true
}

// allScheduled is Scheduled inside a transaction.
func (c *Client) allScheduled(tx *store.Tx) (out []Scheduled) {
	for _, subject := range c.core.Docs(tx).Subjects(devicesync.Scheduled) {
		if len(subject) != len(ident.MessageID{}) {
			continue
		}
		if s, ok := c.scheduledUnder(tx, ident.MessageID([]byte(subject))); ok {
			out = append(out, s)
		}
	}
	slices.SortFunc(out, func(a, b Scheduled) int {
		if n := a.At.Compare(b.At); n != 0 {
			return n
		}
		return bytes.Compare(a.ID[:], b.ID[:])
	})
	return out
}

// dueAt returns when this device should send s.
func (c *Client) dueAt(s *Scheduled) time.Time {
	if s.device == c.core.Keys.Device() && !s.Held {
		return s.At
	}
	if s.lost || s.Held { // the note or the answer may still arrive
		return c.core.Net.Now().Add(time.Hour)
	}
	return s.At.Add(othersAfter)
}

// countDue returns the number of scheduled messages that are due.
func (c *Client) countDue(tx *store.Tx) (n int) {
	for _, s := range c.allScheduled(tx) {
		if !c.dueAt(&s).After(c.core.Net.Now()) {
			n++
		}
	}
	return n
}

// scheduledDue returns when sendDue has work.
func (c *Client) scheduledDue(tx *store.Tx) (first unixms.Time, ok bool) {
	for _, s := range c.allScheduled(tx) {
		if at := unixms.Of(c.dueAt(&s)); !ok || at < first {
			first, ok = at, true
		}
	}
	return first, ok
}

// sendDue queues the due messages, after syncing in case another device has sent or canceled them.
func (c *Client) sendDue(ctx context.Context) error {
	if err := c.in.Sync(ctx); err != nil {
		return err
	}
	all, err := c.Scheduled(ctx)
	if c.devices.Auditing() {
		return fault.New(fault.Unavailable, "send scheduled messages", "a device is being removed, which may cancel them")
	}
	for _, s := range all {
		// Messages of other devices are due later, so one that is not due may precede one that is.
		if err == nil && !c.dueAt(&s).After(c.core.Net.Now()) {
			err = c.sendScheduled(ctx, &s)
		}
	}
	return err
}

// sendScheduled atomically queues a message and removes it from the schedule. A message that can no longer be
// sent is dropped with a notice to the user.
func (c *Client) sendScheduled(ctx context.Context, s *Scheduled) error {
	refused := c.checkOutgoing(s.Peer, &s.out)
	if s.lost {
		refused = fault.New(fault.NotFound, "send files", "the note to self that held the files was deleted")
	}
	for {
		err := c.changeDocuments(ctx, "send scheduled message", s.Peer, func(tx *store.Tx, fx *core.Effects,
			now unixms.Time) error {
			if err := c.core.Docs(tx).Remove(now, devicesync.Scheduled, string(s.ID[:])); err != nil {
				return err
			}
			fx.Kick(s.Peer, c.core.Me)
			if tx.IsGone(s.ID, c.core.Me, s.Peer.String()) { // another device has sent it, and the user has deleted it
				return nil
			}
			if refused != nil {
				fx.Emit(core.Event{Kind: core.EventNotice, Text: "a scheduled message was not sent: " +
					refused.Error() + ". Its text: " + s.Text,
					Reason: reason.Of(reason.ScheduledFailed, "cause", refused, "text", s.Text)})
				return nil
			}
			if _, sent := tx.MessageOf(c.core.Me, s.ID); !sent && len(s.out.files) > 0 {
				c.files.Attach(tx, fx, s.ID, nil, s.out.files)
			}
			_, err := c.queue(tx, fx, s.Peer, s.out)
			return err
		})
		if err == nil && refused == nil && s.note != (ident.MessageID{}) {
			if _, err := c.Message(Ref{c.core.Me, s.note}).Delete(ctx); err != nil {
				c.core.Log.Debug("note with the files not deleted", "error", err)
			}
		}
		if refused != nil || !isRefusal(err) {
			return err
		}
		refused = err
	}
}

// isRefusal reports whether err is permanent, so that a retry would fail too.
func isRefusal(err error) bool {
	return errors.Is(err, fault.Denied) || errors.Is(err, fault.NotFound) || errors.Is(err, fault.Invalid)
}
