package client

import (
	"context"
	"crypto/rand"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/unixms"
)

// SetPicture sets the account's picture, a JPEG of at most MaxPreview bytes; an empty one removes it.
// Contacts and groups receive it with the next message. Errors: Invalid (too large), Denied (this device was
// revoked).
func (c *Client) SetPicture(ctx context.Context, picture []byte) error {
	const op = "change picture"
	if len(picture) > MaxPreview {
		return fault.New(fault.Invalid, op, "the picture has %d bytes, want at most %d", len(picture),
			MaxPreview)
	}
	return c.changeDocuments(ctx, op, c.core.Me, func(tx *store.Tx, fx *core.Effects, now unixms.Time) error {
		if err := c.core.Docs(tx).Set(now, devicesync.ProfilePicture, "", picture); err != nil {
			return err
		}
		c.docs.NoteProfile(tx)
		fx.Emit(core.Event{Kind: core.EventAccount, Text: devicesync.Profile.String()})
		return tx.Err()
	})
}

// Picture returns the account's picture, at most MaxPreview untrusted bytes, or nil if none is known.
func (h ContactHandle) Picture(ctx context.Context) (picture []byte, err error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	err = h.c.core.View(func(tx *store.Tx) error {
		picture, _ = tx.Picture(h.id)
		if h.id == h.c.core.Me {
			picture, _ = h.c.core.Docs(tx).Get(devicesync.ProfilePicture, "")
		}
		return tx.Err()
	})
	return picture, err
}

// answerRecovered sends this account's picture to a contact who announces a recovery. Without a backup, the new device has no
// other source for it.
func (c *Client) answerRecovered(tx *store.Tx, fx *core.Effects, m *inbox.Mail) error {
	p := &m.From
	picture, _ := c.core.Docs(tx).Get(devicesync.ProfilePicture, "")
	if len(picture) == 0 || !p.Approved || c.people.Blocked(tx, p.Account) || c.people.Contested(tx, &p.Peer) {
		return tx.Err()
	}
	if p.Certs == nil || p.Certs.First().Kind != account.CertRecover {
		return tx.Err()
	}
	// The user sees a recovery, but not this mail. More answers would let the contact watch when this device is online.
	answered, recovery := metaAnswered.For(p.Account.String()), uint64(p.Certs.First().G)
	if answered.Get(tx) == recovery {
		return tx.Err()
	}
	answered.Set(tx, recovery)
	body := acceptance()
	c.people.AttachProfile(tx, p, body)
	if body.Profile == nil { // a message has carried it since
		return tx.Err()
	}
	raw, err := proto.Marshal(body)
	if err != nil {
		return fault.Wrap(fault.Internal, "encode profile", err)
	}
	now := unixms.Of(fx.Now)
	answer := store.Delivery{Kind: store.DeliveryReceipt, Peer: p.Account.Key(), Body: raw,
		SentAt: c.core.AnswerTime(tx, now), Due: c.core.CopyDue(tx, now)}
	rand.Read(answer.Message[:])
	tx.AddDelivery(&answer)
	c.people.Save(tx, *p)
	fx.Kick(p.Account)
	return tx.Err()
}
