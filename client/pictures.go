package client

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/unixms"
)

// SetPicture gives the account a picture, a small JPEG of at most MaxPreview bytes; an empty one takes it
// away. Contacts and groups learn of it with the next message to them. Errors: Invalid (it is too large),
// Denied (this device was revoked).
func (c *Client) SetPicture(ctx context.Context, picture []byte) error {
	const op = "change picture"
	if len(picture) > MaxPreview {
		return fault.New(fault.Invalid, op, "the picture has %d bytes, want at most %d", len(picture),
			MaxPreview)
	}
	return c.changeDocuments(ctx, op, c.core.Me, func(tx *store.Tx, _ *core.Effects, now unixms.Time) error {
		if err := c.core.Docs.Set(now, devicesync.ProfilePicture, "", picture); err != nil {
			return err
		}
		c.docs.NoteProfile(tx)
		return tx.Err()
	})
}

// Picture returns the picture that an account gave itself, at most MaxPreview bytes that may be anything; nil
// if it has none or has not told it yet.
func (h ContactHandle) Picture(ctx context.Context) (picture []byte, err error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	err = h.c.core.View(func(tx *store.Tx) error {
		if picture = tx.Picture(h.id); h.id == h.c.core.Me {
			picture, _ = h.c.core.Docs.Get(devicesync.ProfilePicture, "")
		}
		return tx.Err()
	})
	return picture, err
}
