package histories

import (
	"encoding/hex"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync/history"
)

// pack encodes the current contents of chunk n. Records that no longer fit, because they grew, are moved into a
// new chunk.
func (s *sending) pack(n int) (records []byte, messages int, spilled bool, err error) {
	p := history.NewPacker(history.MaxRecords)
	fit := func(tx *store.Tx) (refs []store.Ref, fitting int, err error) {
		if refs, err = tx.Chunk(s.key, n); err != nil {
			return nil, 0, err
		}
		for i, r := range refs {
			at := p.Len()
			if !s.c.packRef(tx, p, r) {
				p.Cut(at)
				if at > 0 || r.Kind != store.RefChanges && r.Kind != store.RefPart {
					return refs, i, tx.Err()
				}
				// Another chunk would have no more room than this empty one.
				first, rest := packFirstPart(tx, p, r)
				return slices.Concat(refs[:i], []store.Ref{first}, rest, refs[i+1:]), i + 1, tx.Err()
			}
			if r.Kind == store.RefMessage {
				messages++
			}
		}
		return refs, len(refs), tx.Err()
	}
	err = s.c.core.View(func(tx *store.Tx) error {
		refs, fitting, err := fit(tx)
		spilled = fitting < len(refs)
		return err
	})
	if err != nil || !spilled {
		return p.Bytes(), messages, false, storeFailure(err)
	}
	p, messages = history.NewPacker(history.MaxRecords), 0
	err = s.c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		refs, fitting, err := fit(tx)
		if err != nil {
			return err
		}
		if spilled = fitting < len(refs); spilled {
			tx.SpillChunk(s.key, n, slices.Clone(refs[:fitting]), refs[fitting:])
		}
		return nil
	})
	return p.Bytes(), messages, spilled, storeFailure(err)
}

// packRef adds the records that r refers to, and reports whether they fit. Deleted records are skipped.
func (c *Histories) packRef(tx *store.Tx, p *history.Packer, r store.Ref) bool {
	switch r.Kind {
	case store.RefMessage:
		m, ok := tx.MessageAt(r.Seq)
		return !ok || c.packMessage(tx, p, &m)
	case store.RefDraft:
		conversation := hex.EncodeToString(r.Account[:])
		text, at := tx.Draft(conversation)
		return p.Draft(&history.Draft{Conversation: conversation, At: at, Text: text})
	case store.RefDraftEnd:
		return packDraftEnd(tx, p, r)
	case store.RefDeletions:
		return packDeletions(tx, p, r)
	case store.RefOffers:
		for _, o := range tx.NameOffers() {
			offer := history.Offer{From: o.Sender, Name: o.Name}
			copy(offer.Seed[:], o.Seed)
			if o.Sender == r.Account && !p.Offer(&offer) {
				return false
			}
		}
	case store.RefName:
		first, peer := p.Len() == 0, tx.Peer(r.Account)
		if peer.Name != "" && !p.Person(historyName(peer)) {
			return false
		}
		return packGroupNames(tx, p, r.Account) || first
	case store.RefPeer:
		first := p.Len() == 0 // no other chunk would have more room
		if !p.Person(historyPerson(tx.Peer(r.Account), tx.PeerEvents(r.Account))) {
			return false
		}
		return packProfile(tx, p, r.Account) || first
	case store.RefChanges, store.RefPart:
		return packChanges(tx, p, r)
	}
	return true
}

// packMessage adds a message, and reports whether it fits. An unsent one is preceded by its cause and its device.
func (c *Histories) packMessage(tx *store.Tx, p *history.Packer, m *store.Message) bool {
	if m.State != store.StateQueued && m.State != store.StateFailed {
		return p.Message(historyMessage(m))
	}
	unsent := history.Unsent{Message: m.ID, Device: tx.QueuedOn(m.ID), Cause: m.Cause}
	if tx.Sending(m) {
		if m.Deleted { // the outbox is about to withdraw it, and leaves no mark of the deletion
			return true
		}
		unsent.Device = c.core.Keys.Device()
	}
	at := p.Len()
	if p.Unsent(&unsent) && p.Message(historyMessage(m)) {
		return true
	}
	p.Cut(at)
	return at == 0 && p.Message(historyMessage(m)) // one message must not stop a transfer
}

func historyMessage(m *store.Message) *history.Message {
	out := &history.Message{Order: uint64(m.Seq), ID: m.ID, Sender: m.Sender, Conversation: m.Conversation,
		State: uint8(m.State), SentAt: m.SentAt, ReceivedAt: m.ReceivedAt,
		StoredAt: m.StoredAt, DeliveredAt: m.DeliveredAt, ReadAt: m.ReadAt, MailSeq: m.MailboxSeq,
		ExpiresAt: m.ExpiresAt, ExpireAfter: m.ExpireAfter, Body: m.Body}
	set := func(is bool, flag uint16) {
		if is {
			out.Flags |= flag
		}
	}
	set(m.Mine, history.Mine)
	set(m.Request, history.Request)
	set(m.Unverified, history.Unverified)
	set(m.Edited, history.Edited)
	set(m.Deleted, history.Deleted)
	set(m.Folded, history.Folded)
	if m.ReplyTo != nil {
		out.ReplyTo = *m.ReplyTo
	}
	return out
}

func historyChange(ch store.Change) *history.Change {
	return &history.Change{Message: ch.Message, Author: ch.Author, Kind: uint8(ch.Kind), Conversation: ch.Conversation,
		At: ch.At, ID: ch.Change, Body: ch.Body}
}

// historyName returns the record of an account without its certificates and their events.
func historyName(p store.Peer) *history.Person {
	p.Chain, p.Before, p.ContestedAt = nil, nil, 0
	return historyPerson(p, nil)
}

func historyPerson(p store.Peer, events []store.PeerEvent) *history.Person {
	// The account chooses NameAt, and a time out of range would make the rest of the chunk unreadable.
	out := &history.Person{Account: p.Account, Named: p.Named, Name: p.Name, NameAt: min(p.NameAt, 1<<53), Chain: p.Chain,
		Before: p.Before, ContestedAt: p.ContestedAt}
	for _, e := range events {
		out.Events = append(out.Events, history.PersonEvent{Kind: e.Kind, G: e.G, At: e.At})
	}
	return out
}
