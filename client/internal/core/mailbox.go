package core

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// CursorKey is the sequence number up to which the own mailbox has been applied. It lies in the same
// transaction as what it counts, and is the only truth about what was received.
const CursorKey = "cursor"

// UnconfirmedKey is what of that no other replica has confirmed yet: an Unconfirmed, in the same transaction.
const UnconfirmedKey = "tail"

// UnconfirmedOf returns what of the own mailbox is not confirmed, and the cursor.
func UnconfirmedOf(tx *store.Tx) (Unconfirmed, envelope.Seq) {
	cursor := envelope.Seq(tx.Number(CursorKey))
	return DecodeUnconfirmed(tx.Meta(UnconfirmedKey), cursor), cursor
}

// SetUnconfirmed keeps what of the own mailbox is not confirmed, and the cursor.
func SetUnconfirmed(tx *store.Tx, t Unconfirmed, cursor envelope.Seq) {
	tx.SetMeta(UnconfirmedKey, t.Encode())
	tx.SetNumber(CursorKey, uint64(cursor))
}

// Cursor is the sequence number up to which the own mailbox has been applied.
func (c *Core) Cursor() (n envelope.Seq) {
	c.View(func(tx *store.Tx) error {
		n = envelope.Seq(tx.Number(CursorKey))
		return nil
	})
	return n
}

// Admit adds the admission that the genesis of a mailbox needs.
func (c *Core) Admit(mailbox ident.MailboxID, put *envelope.Store) {
	c.work(mailbox, put, c.leastWork())
}

// leastWork is the bits of work that the swarms want for what carries no authority, where nothing makes them
// want more.
func (c *Core) leastWork() (bits uint8) {
	if d := c.Net.Directory(); d != nil {
		bits = d.Params.StampDifficulty
	}
	return bits
}

func (c *Core) work(mailbox ident.MailboxID, put *envelope.Store, bits uint8) {
	put.Admission = envelope.SolveStamp(mailbox, envelope.HashOf(mailbox, put.Namespace, put.Key, put.Body),
		c.NowMS(), bits)
}

// Mail stores puts in somebody's inbox, in their order: all of them or none. With the access key that they
// gave us it costs no work; without one (nil), or if they have another meanwhile, it costs what their mailbox
// wants of strangers. Nodes tell nobody how much that is, as it follows what strangers have left there, so it
// is tried: with ever more work, up to the most that a mailbox may want.
func (c *Core) Mail(ctx context.Context, purpose string, mailbox ident.MailboxID, access account.Signer,
	puts ...envelope.Store) (path ident.Path, err error) {
	return c.MailAfter(ctx, purpose, mailbox, access, nil, puts...)
}

// MailAfter is Mail that fails with NotFound unless the inbox has stored the envelope after, if that is not nil.
func (c *Core) MailAfter(ctx context.Context, purpose string, mailbox ident.MailboxID, access account.Signer,
	after *envelope.Hash, puts ...envelope.Store) (path ident.Path, err error) {
	const step = 2 // bits: more work than is wanted costs less than another round
	least := c.leastWork()
	bits, most := least, least+envelope.MaxRise
	if access != nil {
		bits = 0
	}
	for {
		r := &envelope.Request{Mailbox: mailbox}
		if after != nil {
			r.Ops = append(r.Ops, envelope.Has{Namespace: envelope.Inbox, Hash: *after})
		}
		for _, put := range puts {
			c.work(mailbox, &put, bits)
			r.Ops = append(r.Ops, put)
		}
		_, path, err = c.Request(ctx, purpose, r, access)
		if !errors.Is(err, fault.Denied) || least == 0 || bits == most {
			return path, err
		}
		bits = min(max(bits+step, least), most)
	}
}

// Majority is how many replicas of the swarm that holds the mailbox of an account or a group have what it
// acknowledged, at least.
func (c *Core) Majority(peer ident.PeerKey) int {
	mailbox, err := c.MailboxOf(peer)
	d := c.Net.Directory()
	if err != nil || d == nil {
		return 0
	}
	swarm, ok := d.SwarmOf(mailbox)
	if !ok {
		return 0
	}
	majority := len(swarm.Replicas)/2 + 1
	if reduced, ok := c.quorums.Load(mailbox); ok { // the swarm is recovering from its last copy
		return min(majority, reduced.(int))
	}
	return majority
}

// MailboxOf returns the mailbox of an account or a group. Errors: NotFound (none can have that ID).
func (c *Core) MailboxOf(peer ident.PeerKey) (m ident.MailboxID, err error) {
	if known, ok := c.mailboxes.Load(peer); ok {
		return known.(ident.MailboxID), nil
	}
	if peer[0] == ident.GroupType {
		m, err = account.GroupMailboxOf(ident.GroupID(peer), c.Cluster.ID)
	} else {
		m, err = account.MailboxOf(ident.AccountID(peer), c.Cluster.ID)
	}
	if err == nil {
		c.mailboxes.Store(peer, m)
	}
	return m, err
}

// The user is told when the own mailbox is so full, in percent, and again only after it had more room.
const (
	NearlyFull = 80
	RoomAgain  = 70
)
