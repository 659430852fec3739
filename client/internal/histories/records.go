package histories

import (
	"bytes"
	"errors"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/devicesync/history"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	"github.com/starling-swarm/starling/internal/username"
)

// importer merges records from another device into the store, within one transaction.
type importer struct {
	c  *Histories
	tx *store.Tx
	fx *core.Effects

	// storedAt is when the nodes stored the envelope that led to the records. It bounds the times in the records of
	// a repair, as it does in any copy. It is 0 for a history.
	storedAt unixms.Time
	// top and floor give a history's messages their local order: the message with Order top gets seq floor.
	top    uint64
	floor  int64
	backup bool // the records are those of a history backup, which has no such order

	unsent   history.Unsent // the last such record
	messages int
	changed  bool
}

// run applies the records. Errors: those of the store.
func (im *importer) run(records []byte) error {
	var failed error
	err := history.Read(records, func(rec history.Record) {
		switch rec := rec.(type) {
		case *history.Unsent:
			im.unsent = *rec
		case *history.Message:
			im.messages++
			im.message(rec)
		case *history.Person:
			failed = errors.Join(failed, im.person(rec))
		case *history.GroupName:
			im.groupName(rec)
		case *history.Profile:
			im.profile(rec)
		case *history.Change:
			im.change(rec)
		case *history.Reaction:
			im.reaction(rec)
		case *history.Draft:
			im.draft(rec)
		case *history.Offer:
			if name, err := username.Parse(rec.Name); err == nil {
				im.tx.MergeNameOffer(store.NameOffer{Sender: rec.From, Name: string(name), Seed: rec.Seed[:]})
			}
		}
	})
	if err != nil {
		// The sender may be a newer version than its records indicate.
		im.c.core.Log.Debug("rest of a chunk dropped", "error", err)
	}
	return errors.Join(failed, im.tx.Err())
}

func (im *importer) isHistory() bool { return im.storedAt == 0 }

func (im *importer) capped(at unixms.Time) unixms.Time {
	if im.isHistory() {
		return at
	}
	return content.Capped(at, im.storedAt)
}

func (im *importer) message(rec *history.Message) {
	if rec.State > uint8(store.StateFailed) {
		return
	}
	m := im.rowOf(rec)
	old, known := im.tx.MessageOf(m.Sender, m.ID)
	if known && old.MailboxSeq == conv.PassedPosition && conv.DropPassed(im.tx, &m) {
		known = false
	}
	if known {
		if im.isOwnAttempt(&m) {
			return
		}
		adopted := im.unsent.Message == m.ID && im.c.adoptOrphan(im.tx, im.fx, &old, &m, im.unsent.Device)
		if im.c.convs.Merge(im.tx, im.fx, old, &m) || adopted {
			im.changed = true
			im.noteQueued(&m)
		}
		return
	}
	if !im.c.convs.Admit(im.tx, im.fx, &m) {
		return
	}
	// The other device may not have read the sender's certificate log, which this one has.
	m.Unverified = m.Unverified || m.Request && im.tx.HasUnverifiedCopy(m.Sender, m.ID)
	var added bool
	switch {
	case im.backup:
		added = im.addFromBackup(&m)
	case im.isHistory():
		added = im.addEarlier(&m, rec.Order)
	default:
		added = im.addMissed(&m)
	}
	if added {
		if m.Folded {
			im.tx.SetFolded(&m)
		}
		im.changed = true
		im.noteQueued(&m)
	}
}

// isOwnAttempt reports whether m is shown as queued on this device, which knows the outcome better. Its date may have been
// corrected since, so the record would pass for a later attempt.
func (im *importer) isOwnAttempt(m *store.Message) bool {
	return m.Mine && m.State == store.StateQueued && im.unsent.Message == m.ID && im.unsent.Device == im.c.core.Keys.Device()
}

func (im *importer) rowOf(rec *history.Message) store.Message {
	has := func(flag uint16) bool { return rec.Flags&flag != 0 }
	m := store.Message{ID: rec.ID, Sender: rec.Sender, Conversation: rec.Conversation,
		Mine: has(history.Mine), Request: has(history.Request),
		Unverified: has(history.Unverified), Edited: has(history.Edited), Deleted: has(history.Deleted), Folded: has(history.Folded),
		State: store.State(rec.State), SentAt: im.capped(rec.SentAt), ReceivedAt: rec.ReceivedAt,
		StoredAt: im.capped(rec.StoredAt), DeliveredAt: rec.DeliveredAt, ReadAt: rec.ReadAt, MailboxSeq: rec.MailSeq,
		ExpiresAt: rec.ExpiresAt, ExpireAfter: rec.ExpireAfter,
		HandedOut: true, Body: bytes.Clone(rec.Body)}
	if rec.ReplyTo != (ident.MessageID{}) {
		m.ReplyTo = &rec.ReplyTo
	}
	if m.Mine && im.unsent.Message == m.ID {
		m.Cause = im.unsent.Cause
	}
	if body, ok := content.DecodeBody(rec.Body); ok && !m.Deleted {
		m.Text = content.TextOf(body).GetText()
		m.Mentioned = content.Concerns(content.TextOf(body), m.Conversation, im.c.core.Me)
		m.Notice = body.GetNotice() != nil
	}
	return m
}

// noteQueued records which device is sending a queued message, for failOrphans.
func (im *importer) noteQueued(m *store.Message) {
	if !m.Mine || m.State != store.StateQueued {
		return
	}
	q := store.QueuedElsewhere{Message: m.ID}
	if im.unsent.Message == m.ID {
		q.Device = im.unsent.Device
	}
	im.tx.SetQueuedElsewhere(q)
}

// addEarlier adds a message of a history. It is not new: it is neither announced nor handed out.
func (im *importer) addEarlier(m *store.Message, order uint64) bool {
	m.Seq = im.floor - int64(im.top-order)
	if order > im.top || m.Seq <= 0 {
		return false
	}
	if _, taken := im.tx.MessageAt(m.Seq); taken { // by a message of another history that is arriving
		m.Seq = im.tx.HistoryFloor()
	}
	return im.tx.InsertHistory(m)
}

// addMissed adds a message that this device has missed, and announces it unless it is older than the device.
func (im *importer) addMissed(m *store.Message) bool {
	c, now := im.c, unixms.Of(im.fx.Now)
	at := max(m.SentAt, m.StoredAt)
	if at < history.WindowStart(now) { // its expiry may be forgotten
		return false
	}
	if m.Mine && m.State == store.StateQueued && at < c.core.Floor(im.tx) { // no repair would report its failure
		return false
	}
	im.markRequest(m)
	if m.Mine {
		c.convs.EndDraft(im.tx, m.Conversation, m.SentAt)
	}
	if at < c.core.AddedAt() {
		m.Seq = im.tx.HistoryFloor()
		c.convs.ConversationChanged(im.fx, m.Conversation)
		return im.tx.InsertHistory(m)
	}
	quiet := m.Notice || m.Folded || (m.Request && !c.core.Setting(im.tx, devicesync.SettingRequests))
	m.ReceivedAt, m.HandedOut = now, quiet || m.Mine || m.Deleted
	if !im.tx.AddMessage(m) {
		return false
	}
	if quiet {
		c.convs.EmitUpdate(im.tx, im.fx, *m)
	} else {
		c.convs.EmitMessage(im.tx, im.fx, *m)
	}
	return true
}

// markRequest sets whether a direct message is a request, which may have changed since its record was made.
func (im *importer) markRequest(m *store.Message) {
	if peer, err := ident.ParseAccountID(m.Conversation); err == nil && !m.Mine && peer != im.c.core.Me {
		p, _ := im.c.people.Get(im.tx, peer) // an unknown account is not approved
		m.Request = !p.Approved
	}
}

func (im *importer) change(rec *history.Change) {
	ch := store.Change{Message: rec.Message, Author: rec.Author, Kind: store.ChangeKind(rec.Kind),
		Conversation: rec.Conversation, Stamp: store.Stamp{At: im.capped(rec.At), Change: rec.ID},
		Body: bytes.Clone(rec.Body)}
	if !im.c.convs.AddChange(im.tx, im.fx, ch) {
		return
	}
	im.changed = true
	im.c.convs.Reconcile(im.tx, im.fx, conv.Ref{Author: rec.Author, ID: rec.Message})
	if ch.Kind == store.ChangePin || ch.Kind == store.ChangePlayed {
		im.emitUpdate(rec.Author, rec.Message)
	}
}

func (im *importer) reaction(rec *history.Reaction) {
	if im.tx.React(store.Reaction{Message: rec.Message, Author: rec.Author, Sender: rec.From, Emoji: rec.Emoji,
		Conversation: rec.Conversation, Stamp: store.Stamp{At: im.capped(rec.At), Change: rec.ID},
		Removed: rec.Removed}) {
		im.changed = true
		im.emitUpdate(rec.Author, rec.Message)
	}
}

func (im *importer) emitUpdate(author ident.AccountID, id ident.MessageID) {
	if im.isHistory() {
		return
	}
	if m, ok := im.tx.MessageOf(author, id); ok && !m.Deleted {
		im.c.convs.EmitUpdate(im.tx, im.fx, m)
	}
}

func (im *importer) draft(rec *history.Draft) {
	if im.c.convs.MergeDraft(im.tx, im.fx, rec.Conversation, rec.Text, im.capped(rec.At)) {
		im.changed = im.changed || rec.Text != ""
	}
}

// person merges another device's record of an account, keeping this device's own data.
func (im *importer) person(rec *history.Person) error {
	c, tx := im.c, im.tx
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
	nameAt := im.capped(rec.NameAt)
	if !im.isHistory() && rec.Account != c.core.Me && nameAt > p.NameAt {
		c.people.SetName(tx, im.fx, &p, rec.Name, nameAt)
	}
	if im.isHistory() {
		unnamed := p.Name == "" && p.NameAt == 0 // a name has no time if a removed device may have sent it
		if (nameAt > p.NameAt || unnamed) && rec.Account != c.core.Me {
			p.Name, p.NameAt = rec.Name, nameAt
		}
		p.Named = p.Named || rec.Named
	}
	c.people.Save(tx, p)
	for _, e := range rec.Events {
		tx.AddPeerEvent(rec.Account, store.PeerEvent{Kind: e.Kind, G: e.G, At: e.At})
	}
	return tx.Err()
}
