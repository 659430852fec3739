package core

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/client/internal/grind"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// UnconfirmedOf returns the unconfirmed part of the own mailbox and its cursor.
func UnconfirmedOf(tx *store.Tx) (Unconfirmed, envelope.Seq) {
	cursor := envelope.Seq(MetaCursor.Get(tx))
	return DecodeUnconfirmed(metaUnconfirmed.Get(tx), cursor), cursor
}

// SetUnconfirmed stores the unconfirmed part of the own mailbox and its cursor.
func SetUnconfirmed(tx *store.Tx, t Unconfirmed, cursor envelope.Seq) {
	metaUnconfirmed.Set(tx, t.Encode())
	MetaCursor.Set(tx, uint64(cursor))
}

// Cursor returns the sequence number up to which the own mailbox has been applied.
func (c *Core) Cursor() (n envelope.Seq) {
	c.View(func(tx *store.Tx) error {
		n = envelope.Seq(MetaCursor.Get(tx))
		return nil
	})
	return n
}

// Admit adds to put the proof of work that creating a mailbox requires.
func (c *Core) Admit(mailbox ident.MailboxID, put *envelope.Store) {
	c.work(mailbox, put, c.leastWork())
}

// leastWork returns the minimum proof of work, in bits, that swarms require for stores without an authority.
func (c *Core) leastWork() (bits uint8) {
	if d := c.Net.Directory(); d != nil {
		bits = d.Params.StampDifficulty
	}
	return bits
}

func (c *Core) work(mailbox ident.MailboxID, put *envelope.Store, bits uint8) {
	put.Admission = grind.Stamp(mailbox, envelope.HashOf(mailbox, put.Namespace, put.Key, put.Body),
		c.NowMS(), bits)
}

// Mail stores puts in another account's inbox, atomically and in order. With the recipient's current access
// key it needs no proof of work. If access is nil or outdated, it needs the work that the mailbox requires of
// strangers. Nodes do not reveal that amount, since it depends on the strangers' mail already stored, so Mail
// retries with increasing work up to the maximum.
func (c *Core) Mail(ctx context.Context, purpose string, mailbox ident.MailboxID, access account.Signer,
	puts ...envelope.Store) (path ident.Path, err error) {
	return c.MailAfter(ctx, purpose, mailbox, access, nil, puts...)
}

// MailAfter is Mail that fails with NotFound unless the inbox has stored the envelope after, if that is not nil.
func (c *Core) MailAfter(ctx context.Context, purpose string, mailbox ident.MailboxID, access account.Signer,
	after *envelope.Hash, puts ...envelope.Store) (path ident.Path, err error) {
	const step = 2 // bits: excess work costs less than another round trip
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

// Majority returns the minimum number of replicas that hold an acknowledged store in a peer's mailbox.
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

// MailboxOf returns the mailbox of an account or a group. Errors: NotFound (invalid ID).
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

// Thresholds of the own mailbox's usage, in percent. The user is warned at NearlyFull, and again only after
// usage has dropped below RoomAgain.
const (
	NearlyFull = 80
	RoomAgain  = 70
)

// Refetch makes a store that has lost rows apply its mailbox again. keys is nil if they are lost too.
func Refetch(tx *store.Tx, keys *Keyring) {
	var first envelope.Seq
	if keys != nil {
		keys.Read(func(s *account.State) { first = s.FirstSeq() })
		// The salvaged fencing token may be outdated.
		if p := fenceRecordOf(tx, keys.Device()); p.state != fenceLost {
			p.state = fenceTakeOver
			p.save(tx)
		}
	}
	metaUnconfirmed.Set(tx, nil)
	MetaCursor.Set(tx, uint64(first))
}
