package histories

import (
	"bytes"
	"errors"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync/history"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// historyChunk stores the records of a chunk and returns its number of messages. Existing messages are kept, and
// none counts as new: they are neither announced nor handed out.
func (c *Histories) historyChunk(tx *store.Tx, fx *core.Effects, h *store.HistoryIn, m *history.Manifest,
	records []byte) (messages int, err error) {
	var bad error
	err = history.Read(records, func(rec history.Record) {
		switch rec := rec.(type) {
		case *history.Message:
			messages++
			if rec.Order <= m.Top {
				c.historyMessage(tx, fx, rec, h.Floor-int64(m.Top-rec.Order))
			}
		case *history.Person:
			if perr := c.historyPerson(tx, fx, rec); bad == nil {
				bad = perr
			}
		case *history.Change:
			ch := store.Change{Message: rec.Message, Author: rec.Author, Kind: store.ChangeKind(rec.Kind),
				Conversation: rec.Conversation,
				Stamp:        store.Stamp{At: rec.At, Change: rec.ID}, Body: bytes.Clone(rec.Body)}
			if tx.AddChange(ch, unixms.Of(fx.Now)) {
				c.convs.Reconcile(tx, fx, conv.Ref{Author: rec.Author, ID: rec.Message})
			}
		case *history.Reaction:
			tx.React(store.Reaction{Message: rec.Message, Author: rec.Author, Sender: rec.From,
				Emoji: rec.Emoji, Conversation: rec.Conversation,
				Stamp: store.Stamp{At: rec.At, Change: rec.ID}, Removed: rec.Removed})
		}
	})
	if err != nil {
		// The sender may be a newer version than its records indicate.
		c.core.Log.Debug("rest of a chunk dropped", "error", err)
	}
	return messages, errors.Join(bad, tx.Err())
}

func (c *Histories) historyMessage(tx *store.Tx, fx *core.Effects, rec *history.Message, seq int64) {
	if seq <= 0 || rec.State > uint8(store.StateFailed) {
		return
	}
	has := func(flag uint16) bool { return rec.Flags&flag != 0 }
	m := store.Message{Seq: seq, ID: rec.ID, Sender: rec.Sender, Conversation: rec.Conversation,
		Mine: has(history.Mine), Request: has(history.Request),
		Unverified: has(history.Unverified), Edited: has(history.Edited), Deleted: has(history.Deleted),
		State: store.State(rec.State), SentAt: rec.SentAt, ReceivedAt: rec.ReceivedAt,
		StoredAt: rec.StoredAt, DeliveredAt: rec.DeliveredAt, ReadAt: rec.ReadAt, MailboxSeq: rec.MailSeq,
		ExpiresAt: rec.ExpiresAt, ExpireAfter: rec.ExpireAfter,
		HandedOut: true, Body: bytes.Clone(rec.Body)}
	if rec.ReplyTo != (ident.MessageID{}) {
		m.ReplyTo = &rec.ReplyTo
	}
	if m.ExpiresAt != 0 && m.ExpiresAt <= unixms.Of(fx.Now) {
		return
	}
	if body, ok := content.DecodeBody(rec.Body); ok && !m.Deleted {
		m.Text, m.Notice, m.Mentioned = shownText(body), body.GetNotice() != nil,
			content.Mentions(shown(body), c.core.Me)
	}
	if c.convs.IsCleared(&m) || !c.convs.ApplyStoredChanges(tx, &m) {
		return
	}
	if _, taken := tx.MessageAt(m.Seq); taken { // by this message, or by one of another history that is arriving
		m.Seq = tx.HistoryFloor()
	}
	tx.InsertHistory(&m)
}

// shown returns the text of a message or an edit, or nil.
func shown(body *bodyv1.Body) *bodyv1.Text {
	if k, ok := body.GetKind().(*bodyv1.Body_Edit); ok {
		return k.Edit.GetText()
	}
	return body.GetText()
}

func shownText(body *bodyv1.Body) string { return shown(body).GetText() }

// historyPerson merges another device's record of an account, keeping this device's own data.
func (c *Histories) historyPerson(tx *store.Tx, fx *core.Effects, rec *history.Person) error {
	p, err := c.people.Get(tx, rec.Account)
	if err != nil {
		return tx.Err() // the ID is invalid
	}
	if p.Certs == nil && len(rec.Chain) > 0 {
		chain, err := account.UnmarshalChain(rec.Chain)
		if err == nil && chain.Account() == rec.Account {
			p.Certs = chain
			p.Before, p.ContestedAt = bytes.Clone(rec.Before), rec.ContestedAt
		}
	}
	if rec.NameAt > p.NameAt && rec.Account != c.core.Me {
		p.Name, p.NameAt = rec.Name, rec.NameAt
	}
	p.Named = p.Named || rec.Named
	c.people.Save(tx, p)
	for _, e := range rec.Events {
		tx.AddPeerEvent(rec.Account, store.PeerEvent{Kind: e.Kind, G: e.G, At: e.At})
	}
	return tx.Err()
}
