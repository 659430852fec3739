package cluster

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

// FileExpiry selects files to delete before their time. Permanent blobs and links are never among them.
type FileExpiry struct {
	From, Until time.Time // the period in which they were stored; Until is excluded, and must have passed
	DryRun      bool      // only count them
}

// Sign returns the order for Node.ExpireFiles. It is valid for five minutes.
func (e FileExpiry) Sign(admin private.SigningKey, cluster ident.ClusterID, now time.Time) []byte {
	o := directory.FileOrder{From: unixms.Time(max(e.From.UnixMilli(), 0)),
		Until: unixms.Time(max(e.Until.UnixMilli(), 0)), DryRun: e.DryRun, SignedAt: unixms.Of(now)}
	o.Signature = admin.Sign(o.Message(cluster))
	return o.Encode()
}

// FileBatch is the outcome of one call of Node.ExpireFiles, as the swarm's leader reports it.
type FileBatch struct {
	Swarm   ident.SwarmID
	Files   uint64
	Bytes   uint64 // on each replica
	Skipped string // if not empty, the reason why some of the swarm's slots were left out
	Next    []byte // the cursor of the next call; nil after the last
}

// ExpireFiles carries out one batch of a signed FileExpiry. The first call has no cursor. The batches go through all
// slots in order, wherever those move meanwhile, and may be repeated.
//
// Errors: Denied, Invalid (with fault.ErrVersion until all nodes are upgraded), Unavailable, ctx's.
func (n *Node) ExpireFiles(ctx context.Context, order, cursor []byte) (FileBatch, error) {
	var at statemachine.FileCursor
	if len(cursor) != 0 && len(cursor) != len(at) {
		return FileBatch{}, fault.New(fault.Invalid, "expire files", "cursor of %d bytes, want %d", len(cursor), len(at))
	}
	copy(at[:], cursor)
	b, err := n.swarms.ExpireFiles(ctx, order, at)
	if err != nil {
		return FileBatch{}, err
	}
	n.logFileOrder(order)
	out := FileBatch{Swarm: b.Swarm, Files: b.Files, Bytes: b.Bytes}
	if b.Skipped != nil {
		out.Skipped = b.Skipped.Error()
	}
	if b.Next.Slot() < ident.SlotCount {
		out.Next = b.Next[:]
	}
	return out, nil
}
