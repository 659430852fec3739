package client

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/catalog"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/devicesync/history"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Seed gives the account contacts, and conversations with the first of them, as if they had been there for
// long. Half of the messages are our own; text is theirs, between a few words and a few lines.
func (c *Client) Seed(contacts, conversations, messages int) error {
	now := c.core.NowMS()
	began := now.Add(-time.Duration(messages+1) * time.Minute)
	ids := make([]ident.AccountID, contacts)
	for i := range ids {
		var entropy [32]byte
		rand.Read(entropy[:])
		root := account.NewRoot(private.KeyOf(entropy))
		ids[i] = root.ID()
		root.Wipe()
	}
	if err := c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		for i, id := range ids {
			p, err := c.people.Get(tx, id)
			if err != nil {
				return err
			}
			p.Name, p.NameAt = fmt.Sprintf("Contact %d", i), now
			if _, err := c.people.Approve(tx, &p, began); err != nil {
				return err
			}
			c.people.Save(tx, p)
		}
		return nil
	}); err != nil {
		return err
	}
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		for i := range messages {
			peer := ids[i%conversations]
			const words = "the quick brown fox jumps over the lazy dog, " +
				"and then some more of it happens here and there"
			text := fmt.Sprintf("message %d: %s", i, words[:20+i*7%70])
			body, err := proto.Marshal(&bodyv1.Body{Kind: &bodyv1.Body_Text{Text: &bodyv1.Text{Text: text}}})
			if err != nil {
				return err
			}
			at := now.Add(-time.Duration(messages-i) * time.Minute)
			m := store.Message{Sender: peer, Conversation: peer.String(), Text: text, Body: body, SentAt: at,
				ReceivedAt: at, HandedOut: true}
			rand.Read(m.ID[:])
			if i%2 == 0 {
				m.Sender, m.Mine, m.State, m.StoredAt, m.DeliveredAt = c.core.Me, true, store.StateDelivered,
					at, at
			} else {
				m.MailboxSeq = envelope.Seq(i)
			}
			tx.AddMessage(&m)
		}
		return tx.Err()
	})
}

// Grow replaces the text of every message by one of n bytes.
func (c *Client) Grow(n int) error {
	text := strings.Repeat("x", n)
	body, err := proto.Marshal(&bodyv1.Body{Kind: &bodyv1.Body_Text{Text: &bodyv1.Text{Text: text}}})
	if err != nil {
		return err
	}
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		all, err := tx.Messages(store.Query{})
		for _, m := range all {
			tx.SetText(m.Seq, text, body)
		}
		return err
	})
}

// HistoryRecipients returns the devices for which the documents name the sender of a history.
func (c *Client) HistoryRecipients() (devices []ident.DeviceID, err error) {
	err = c.core.View(func(tx *store.Tx) error {
		for _, subject := range c.core.Docs(tx).Subjects(devicesync.Histories) {
			if _, ok := c.core.Docs(tx).Get(devicesync.HistorySender, subject); ok {
				devices = append(devices, ident.DeviceID([]byte(subject)))
			}
		}
		return nil
	})
	return devices, err
}

// ShowQueuedFrom adds a message that is queued on a sibling, as a repair does.
func (c *Client) ShowQueuedFrom(sibling *Client, id ident.MessageID) error {
	var m store.Message
	err := sibling.core.View(func(tx *store.Tx) error {
		m, _ = tx.MessageOf(c.core.Me, id)
		return tx.Err()
	})
	if err != nil {
		return err
	}
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		if !c.convs.Admit(tx, fx, &m) || !tx.AddMessage(&m) {
			return fmt.Errorf("message %s was not added", id.Short())
		}
		tx.SetQueuedElsewhere(store.QueuedElsewhere{Message: id, Device: sibling.core.Keys.Device()})
		return tx.Err()
	})
}

// MergeFrom merges a sibling's version of an own message, as a repair does.
func (c *Client) MergeFrom(sibling *Client, id ident.MessageID) error {
	var theirs store.Message
	err := sibling.core.View(func(tx *store.Tx) error {
		theirs, _ = tx.MessageOf(c.core.Me, id)
		return tx.Err()
	})
	if err != nil {
		return err
	}
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		m, ok := tx.MessageOf(c.core.Me, id)
		if !ok || !c.convs.Merge(tx, fx, m, &theirs) {
			return fmt.Errorf("message %s was not changed", id.Short())
		}
		return tx.Err()
	})
}

// ApplyReceipt applies a delivery receipt that the nodes stored at a time.
func (c *Client) ApplyReceipt(from ident.AccountID, id ident.MessageID, storedAt time.Time) error {
	r := &bodyv1.Receipt{Kind: bodyv1.Receipt_KIND_DELIVERED, MessageIds: [][]byte{id[:]}}
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		c.convs.ApplyReceipt(tx, fx, from, r, unixms.Of(storedAt))
		return tx.Err()
	})
}

// AskForEverything sends a summary without a floor or any record, as a device of release 0.4 does after an offer.
func (c *Client) AskForEverything() error {
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		s := history.Summary{Device: c.core.Keys.Device(), At: c.core.NowMS()}
		s.Sums = make([]uint64, len(history.Spans(0, s.At)))
		tx.AddDelivery(&store.Delivery{Kind: store.DeliverySummary, Peer: c.core.Me.Key(), SentAt: s.At,
			Body: s.Encode()})
		fx.Kick(c.core.Me)
		return tx.Err()
	})
}

// WatchSummaries calls f with each summary that arrives. Call it before Run.
func (c *Client) WatchSummaries(f func(*history.Summary)) {
	apply := c.in.Hooks.Copies[account.CopySummary]
	c.in.Hooks.Copies[account.CopySummary] = func(tx *store.Tx, fx *core.Effects, body []byte, storedAt unixms.Time) error {
		if s, err := history.DecodeSummary(body); err == nil {
			f(s)
		}
		return apply(tx, fx, body, storedAt)
	}
}

// BackupMailboxes returns the volumes of the backup that this device knows.
func (c *Client) BackupMailboxes() (all []ident.MailboxID, err error) {
	var s struct{ Index catalog.Index }
	err = c.core.View(func(tx *store.Tx) error { return json.Unmarshal(store.BytesKey("backup").Get(tx), &s) })
	for _, e := range s.Index.Eras {
		for n := range e.Volumes {
			key, _ := e.Keys(n)
			all = append(all, key.Public())
		}
	}
	return all, err
}

// Mailbox returns the account's mailbox.
func (c *Client) Mailbox() ident.MailboxID { return c.core.Mailbox }
