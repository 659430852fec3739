package core

import (
	"context"
	"errors"
	"time"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

// The journal holds the requests that changed who controls a mailbox: the account's generations, and the
// group commits of this device. A cluster that is restored from a backup accepts only the keys of that time,
// so these requests are replayed in order. The keys in the journal are superseded and decrypt nothing.

// JournalLife is how long the entries of groups are kept. It is less than the 60 days for which nodes remember the
// hash of a permanent envelope, by which Replay recognizes the entries that they still have.
const JournalLife = 45 * 24 * time.Hour

// AddJournal records requests, the last of which appends entry number index to the log of their mailbox.
// signer is the seed of their key; for the first commit of a group, the seed of its genesis key.
func (c *Core) AddJournal(tx *store.Tx, index uint64, signer []byte, requests ...*envelope.Request) {
	tx.PutJournal(c.journalEntry(index, signer, requests))
}

// ProposeJournal is AddJournal for requests that are about to be sent. They are replayed only after
// store.Tx.ConfirmJournal.
func (c *Core) ProposeJournal(tx *store.Tx, signer []byte, requests ...*envelope.Request) {
	tx.ProposeJournal(c.journalEntry(0, signer, requests))
}

func (c *Core) journalEntry(index uint64, signer []byte, requests []*envelope.Request) store.JournalEntry {
	return store.JournalEntry{Mailbox: requests[0].Mailbox, Index: index, At: c.NowMS(), Signer: signer,
		Requests: encodeRequests(requests...)}
}

func encodeRequests(requests ...*envelope.Request) []byte {
	var b cryptobyte.Builder
	for _, r := range requests {
		b.AddUint24LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes(r.Encode()) })
	}
	return b.BytesOrPanic()
}

func (c *Core) journalOf(mailbox ident.MailboxID) (entries []store.JournalEntry, err error) {
	err = c.View(func(tx *store.Tx) error {
		entries = tx.Journal(mailbox)
		return tx.Err()
	})
	return entries, err
}

// decodeJournal returns the requests of e and their signer, or false if e is malformed.
func (c *Core) decodeJournal(e store.JournalEntry) (requests []*envelope.Request, key account.Signer,
	ok bool) {
	requests, ok = e.Decode()
	if !ok || requests[0].Mailbox != e.Mailbox {
		return nil, nil, false
	}
	if len(e.Signer) == private.Size {
		seed := private.KeyOf([private.Size]byte(e.Signer))
		key = seed.Signing()
		if e.Index == 1 {
			key = account.GroupMailboxKey(seed, c.Cluster.ID)
		}
	}
	return requests, key, true
}

// Replay stores the journal entries of a group's mailbox that the cluster lacks. It returns false if some were
// refused, as they are until another device has replayed the entries before them. Errors: Unavailable.
func (c *Core) Replay(ctx context.Context, mailbox ident.MailboxID) (complete bool, err error) {
	entries, err := c.journalOf(mailbox)
	if err != nil {
		return false, err
	}
	complete = true
	for _, e := range entries {
		if err := c.replayEntry(ctx, e); refuses(err) && !errors.Is(err, fault.Limited) {
			c.Log.Debug("journal entry refused", "index", e.Index, "error", err)
			complete = false
		} else if err != nil {
			return false, err
		}
	}
	return complete, nil
}

func (c *Core) replayEntry(ctx context.Context, e store.JournalEntry) error {
	requests, key, ok := c.decodeJournal(e)
	if !ok {
		return nil
	}
	last := requests[len(requests)-1]
	put, at := findStore(last, envelope.GroupLog)
	if at < 0 {
		return nil
	}
	have, err := c.Have(ctx, PurposeInbox, e.Mailbox, put.Namespace,
		envelope.HashOf(e.Mailbox, put.Namespace, put.Key, put.Body))
	if err != nil || have[0] {
		return err
	}
	for _, r := range requests[:len(requests)-1] {
		if _, _, err := c.Request(ctx, PurposeInbox, r, key); err != nil {
			return err
		}
	}
	_, err = c.appendToLog(ctx, last, at, key, 0)
	return err
}

// appendToLog sends r, whose operation number at stores a certificate or commit, and returns the log's new head.
// head is a guess of the present one.
func (c *Core) appendToLog(ctx context.Context, r *envelope.Request, at int, key account.Signer,
	head envelope.Seq) (envelope.Seq, error) {
	put := r.Ops[at].(envelope.Store)
	if change, _ := r.AuthorityChange(); change != nil && change.Change != envelope.Rotate {
		c.Admit(r.Mailbox, &put)
	}
	// The entries before this one have new sequence numbers. A first refusal names the current one; the
	// signer and the hash in a commit still ensure the order.
	put.IfHead = &head
	r.Ops[at] = put
	resp, _, err := c.Request(ctx, PurposeInbox, r, key)
	if errors.Is(err, fault.Stale) {
		*put.IfHead = HeadOf(err)
		resp, _, err = c.Request(ctx, PurposeInbox, r, key)
	}
	if err != nil {
		return 0, err
	}
	return resp.CertsHead, nil
}

// findStore returns r's first store to a namespace and its position, -1 if there is none.
func findStore(r *envelope.Request, ns envelope.Namespace) (envelope.Store, int) {
	for i, op := range r.Ops {
		if put, ok := op.(envelope.Store); ok && put.Namespace == ns {
			return put, i
		}
	}
	return envelope.Store{}, -1
}

// shared reports whether the account's other devices get an entry. Only the entry that created a group is
// irreplaceable: their admin keys can repeat the effect of the later ones.
func (c *Core) shared(e store.JournalEntry) bool { return e.Mailbox == c.Mailbox || e.Index == 1 }

// ShareJournal queues the shared entries for the account's other devices. A new device needs the older ones if
// the device that linked it is gone when the cluster is restored.
func (c *Core) ShareJournal(tx *store.Tx, fx *Effects) error {
	for _, m := range tx.JournalMailboxes() {
		c.ShareJournalOf(tx, fx, m)
	}
	return tx.Err()
}

// ShareJournalOf is ShareJournal for one mailbox.
func (c *Core) ShareJournalOf(tx *store.Tx, fx *Effects, m ident.MailboxID) {
	for _, e := range tx.Journal(m) {
		if c.shared(e) {
			c.shareEntry(tx, fx, e)
		}
	}
	fx.Kick(c.Me)
}

func (c *Core) shareEntry(tx *store.Tx, fx *Effects, e store.JournalEntry) {
	var body cryptobyte.Builder
	body.AddUint64(e.Index)
	body.AddUint64(uint64(e.At))
	body.AddUint8LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes(e.Signer) })
	body.AddBytes(e.Requests)
	tx.AddDelivery(&store.Delivery{Kind: store.DeliveryJournal, Peer: c.Me.Key(), SentAt: unixms.Of(fx.Now),
		Body: body.BytesOrPanic()})
}

// ApplyJournalCopy stores an entry that ShareJournal sent, unless this device has its own.
func (c *Core) ApplyJournalCopy(tx *store.Tx, _ *Effects, body []byte, storedAt unixms.Time) error {
	var e store.JournalEntry
	s := cryptobyte.String(body)
	var at uint64
	if !s.ReadUint64(&e.Index) || !s.ReadUint64(&at) ||
		!s.ReadUint8LengthPrefixed((*cryptobyte.String)(&e.Signer)) {
		return nil
	}
	e.At, e.Requests = min(unixms.Time(at), storedAt), s
	requests, ok := e.Decode()
	if !ok {
		return nil
	}
	e.Mailbox = requests[0].Mailbox
	_, known := tx.JournalEntry(e.Mailbox, e.Index)
	if !known && c.shared(e) && e.Index <= uint64(c.generation()) {
		tx.PutJournal(e)
	}
	return tx.Err()
}
