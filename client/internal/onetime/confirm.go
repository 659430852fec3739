package onetime

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
)

// ErrUnconfirmed means that a replica acknowledged a store that the others lack. The next request avoids that
// replica.
var ErrUnconfirmed = fault.New(fault.Unavailable, "store chunk",
	"a node acknowledged the data, but no other replica has it: sending it again")

// OpenUnconfirmed is Open that also returns a function, which waits until a second replica has the mailbox and
// fails as Confirm does.
func (b Box) OpenUnconfirmed(ctx context.Context, c *core.Core) (confirm func() error, err error) {
	c.WarmPair(b.Purpose, b.Mailbox)
	by, err := b.open(ctx, c)
	return func() error { return b.confirm(ctx, c, by, allExist, b.hasMarker()) }, err
}

// PutConfirmed is Put that returns only once a second replica has the blob. Errors: those of Put and Confirm.
func (b Box) PutConfirmed(ctx context.Context, c *core.Core, key Key, blob []byte) error {
	by, err := b.PutUnconfirmed(ctx, c, key, blob)
	if err != nil {
		return err
	}
	return b.confirm(ctx, c, by, allExist, b.hasBlob(key, blob))
}

// PutLast is PutConfirmed for the blob after which the reader empties the mailbox, which then ceases to exist.
// So a mailbox that is gone confirms the blob too. Confirm that it was opened first.
func (b Box) PutLast(ctx context.Context, c *core.Core, key Key, blob []byte) error {
	by, err := b.PutUnconfirmed(ctx, c, key, blob)
	if err != nil {
		return err
	}
	return b.confirm(ctx, c, by, func(r []envelope.Result) bool {
		return allExist(r[:1]) || r[1].Err != nil && errors.Is(r[1].Err, fault.NotFound)
	}, b.hasBlob(key, blob), b.hasMarker())
}

// Confirm checks that a replica other than by has stored the blobs with these hashes, at most envelope.MaxOps.
// Blobs that were deleted since count as stored. Errors: ErrUnconfirmed, Unavailable, ctx's.
func (b Box) Confirm(ctx context.Context, c *core.Core, hashes []envelope.Hash, by ident.NodeID) error {
	ctx, stop := stall.WithTimeout(ctx, core.DeliveryTimeout)
	defer stop()
	confirmed, err := c.OthersHave(ctx, b.Mailbox, envelope.Blobs, hashes, by)
	if err != nil || confirmed {
		return err
	}
	return b.distrust(c, by)
}

func (b Box) confirm(ctx context.Context, c *core.Core, by ident.NodeID, agree func([]envelope.Result) bool,
	ops ...envelope.Op) error {
	ctx, stop := stall.WithTimeout(ctx, core.DeliveryTimeout)
	defer stop()
	confirmed, err := c.OthersAgree(ctx, envelope.Request{Mailbox: b.Mailbox, Ops: ops}, by, agree)
	if err != nil || confirmed {
		return err
	}
	return b.distrust(c, by)
}

func (b Box) distrust(c *core.Core, by ident.NodeID) error {
	c.Log.Warn("a storage node acknowledged chunks that no other has; sending them again elsewhere",
		"node", by.Short())
	c.Net.Elsewhere(b.Mailbox, by)
	return ErrUnconfirmed
}

// Exists reports whether the mailbox was opened and not emptied, as one replica says. Errors: Unavailable, ctx's.
func (b Box) Exists(ctx context.Context, c *core.Core) (bool, error) {
	resp, err := b.do(ctx, c, nil, b.hasMarker())
	if core.IsGone(err) {
		return false, nil
	}
	return err == nil && allExist(resp.Results), err
}

func (b Box) hasBlob(key Key, blob []byte) envelope.Op {
	return envelope.Has{Namespace: envelope.Blobs, Hash: envelope.HashOf(b.Mailbox, envelope.Blobs, key, blob)}
}

func (b Box) hasMarker() envelope.Op {
	return envelope.Has{Namespace: envelope.Days, Hash: envelope.HashOf(b.Mailbox, envelope.Days, Key{}, []byte(marker))}
}

func allExist(results []envelope.Result) bool {
	for _, r := range results {
		if r.Err != nil || !r.Existed {
			return false
		}
	}
	return true
}
