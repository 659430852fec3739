package groupchat

import (
	"context"
	"crypto/rand"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/unixms"
)

// seedKey signs with an Ed25519 key that is kept as its seed.
type seedKey struct{ seed private.Key }

// Public returns the key's public half.
func (k seedKey) Public() [32]byte { return k.seed.Signing().Public() }

// Sign signs msg.
func (k seedKey) Sign(msg []byte) [64]byte { return k.seed.Signing().Sign(msg) }

// request sends operations to a group's mailbox over the circuit of its subscription.
func (c *Groups) request(ctx context.Context, id ident.GroupID, key account.Signer,
	ops ...envelope.Op) (*envelope.Response, ident.Path, error) {
	mailbox, err := account.GroupMailboxOf(id, c.core.Cluster.ID)
	if err != nil {
		return nil, ident.Path{}, err
	}
	ctx, stop := stall.WithTimeout(ctx, requestTimeout)
	defer stop()
	r := &envelope.Request{Mailbox: mailbox, Ops: ops}
	if r.Stores() {
		if err := c.checkMayStore(ctx); err != nil {
			return nil, ident.Path{}, err
		}
	}
	return c.core.Request(ctx, core.PurposeInbox, r, key)
}

// checkMayStore fails if this device is out of its account. The nodes accept its keys of a group until another device
// has replaced them, and a generation that it began meanwhile would make a sole admin's spare keys useless.
func (c *Groups) checkMayStore(ctx context.Context) error {
	if err := c.core.EnsureExclusive(ctx); err != nil { // which reveals a removal to a device that was offline
		return err
	}
	return c.core.Keys.CheckActive("change group")
}

// outgoing is a message for a group.
type outgoing struct {
	ID     ident.MessageID
	SentAt unixms.Time
	Body   []byte
}

// sealed is an encrypted message, ready to be stored.
type sealed struct {
	Blob       []byte
	Mailbox    ident.MailboxID
	Write      account.Signer
	Generation ident.GroupGeneration // after Stale, the message is sealed again for a later one
}

// sealGroup encrypts a message for a group. Errors: NotFound, Denied (this account is not a member).
func (c *Groups) sealGroup(tx *store.Tx, id ident.GroupID, m outgoing) (out sealed, err error) {
	g, err := c.get(tx, id)
	if err != nil {
		return out, err
	}
	if !g.opens() {
		return out, fault.New(fault.Denied, "send to group", "this account is not a member").Because(reason.NotMember)
	}
	mailbox, err := account.GroupMailboxOf(id, c.core.Cluster.ID)
	if err != nil {
		return out, err
	}
	blob, err := g.state.SealSent(rand.Reader, c.core.Net.Now(), m.SentAt, m.ID, m.Body)
	return sealed{Blob: blob, Mailbox: mailbox, Write: seedKey{g.state.WriteKey()},
		Generation: g.state.Generation()}, err
}
