package onetime

import (
	"context"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/internal/envelope"
)

// A blob that is stored without a TTL lasts as long as its mailbox, which nodes drop 400 days after its last write.

// PutLasting is PutConfirmed for a blob without a TTL.
func (b Box) PutLasting(ctx context.Context, c *core.Core, key Key, blob []byte) error {
	b.TTL = 0
	return b.PutConfirmed(ctx, c, key, blob)
}

// Renew counts as a write, and returns the number of blobs that one replica reports. Errors: NotFound (the mailbox is
// gone), Unavailable, ctx's.
func (b Box) Renew(ctx context.Context, c *core.Core) (blobs int, err error) {
	if _, err := b.write(ctx, c, b.Authority, envelope.Store{Namespace: envelope.Days, TTL: b.TTL,
		Body: []byte(marker)}); err != nil {
		return 0, err
	}
	resp, err := b.do(ctx, c, b.Authority, envelope.Info{})
	if err != nil || resp.Results[0].Info == nil {
		return 0, err
	}
	return int(resp.Results[0].Info.Count) - 1, nil
}

// Overwrite deletes blobs whose hashes are not known, by replacing them with ones that expire at once. Errors:
// NotFound (the mailbox is gone), Limited, Unavailable, ctx's.
func (b Box) Overwrite(ctx context.Context, c *core.Core, keys []Key) error {
	const shortestTTL = 10
	for batch := range slices.Chunk(keys, envelope.MaxOps) {
		var ops []envelope.Op
		for _, key := range batch {
			ops = append(ops, envelope.Store{Namespace: envelope.Blobs, Key: key, TTL: shortestTTL, Body: []byte(marker)})
		}
		if _, err := b.write(ctx, c, b.Authority, ops...); err != nil {
			return err
		}
	}
	return nil
}
