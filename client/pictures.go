package client

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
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
		picture = tx.Picture(h.id)
		if h.id == h.c.core.Me {
			picture, _ = h.c.core.Docs(tx).Get(devicesync.ProfilePicture, "")
		}
		return tx.Err()
	})
	return picture, err
}
