package swarm

import (
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

// Export returns a batch of rows of the moving slots to a replica of the receiving swarm. Errors: Denied,
// Unavailable (try another replica).
func (svc *Service) Export(from ident.NodeID, q *wire.Export) (*wire.Exported, error) {
	const op = "export slots"
	d, _ := svc.view.Current()
	r := svc.Replica(q.Swarm)
	switch {
	case d == nil || d.Moving == nil || d.Moving.ID != q.Move || r == nil || svc.sup.IsDegraded(q.Swarm):
		return nil, fault.New(fault.Unavailable, op, "no replica on this node knows of the move")
	case !svc.view.IsReplica(d.Moving.To, from):
		return nil, fault.New(fault.Denied, op, "node %s has no replica of swarm %s", from.Short(),
			d.Moving.To)
	}
	// Followers see changes late, so the leader answers once everything has been copied.
	leadership, _, _, _ := r.Role()
	if leadership == nil && !q.AnyReplica && statemachine.Scanned(q.Cursor) {
		return nil, fault.New(fault.Unavailable, op, "this replica does not lead")
	}
	p, index, err := r.store.Export(q.Move, q.Cursor, int(q.Limit))
	// The leader cannot lag behind: an index above its own was made up by the replica that answered last.
	if err == nil && index < q.MinIndex && leadership == nil {
		err = fault.New(fault.Unavailable, op, "this replica lags behind")
	}
	if err != nil {
		return nil, err
	}
	return &wire.Exported{Rows: p.Rows, Cursor: p.Cursor, Last: p.Last, Frozen: p.Frozen, Index: index}, nil
}

// reportDigests submits this replica's digest of frozen slots to the directory.
func (r *Replica) reportDigests(ctx context.Context) {
	reported := uint64(0) // the last step that was reported
	for ctx.Err() == nil {
		viewed, moved := r.svc.view.Changes(), r.fsm.moves()
		again := (<-chan time.Time)(nil)
		if d, _ := r.svc.view.Current(); d != nil && r.hasFrozenSlots(d) && reported != d.Moving.Number {
			if r.reportDigest(ctx, d) == nil {
				reported = d.Moving.Number
				continue
			}
			again = time.After(retryPause)
		}
		select {
		case <-viewed:
		case <-moved:
		case <-again:
		case <-ctx.Done():
		}
	}
}

func (r *Replica) reportDigest(ctx context.Context, d *directory.Directory) error {
	m := d.Moving
	digest, size, err := r.store.MoveDigest(m.Number)
	if err != nil {
		return err
	}
	// The size determines the next step. Files fill few slots, so that must not grow because these were empty.
	average, err := r.store.BytesPerSlot()
	if err != nil {
		return err
	}
	size = max(size, average*uint64(m.Last-m.First+1))
	report := dirstate.NewSlotReport(r.svc.cfg.Identity, d.Cluster, m.Number, r.id, digest, size)
	_, err = r.svc.cfg.Directory.Submit(ctx, dirstate.Encode(report))
	return err
}

// hasFrozenSlots reports whether slots are frozen and this replica, of either swarm, has all their rows.
func (r *Replica) hasFrozenSlots(d *directory.Directory) bool {
	m := d.Moving
	if m == nil || !m.Frozen || m.From != r.id && m.To != r.id || r.svc.sup.IsDegraded(r.id) ||
		r.store.Config().Move.Number != m.Number {
		return false
	}
	if w, _ := d.Swarm(r.id); !slices.Contains(w.Replicas, r.svc.id) {
		return false
	}
	have, err := r.store.Imported()
	return m.From == r.id || err == nil && have.Done == m.Number
}

// tidy deletes the rows of slots that have moved away, and tells the directory when a merged swarm is empty.
func (r *Replica) tidy(ctx context.Context) error {
	d, _ := r.svc.view.Current()
	if !r.store.HasLeftovers(0, ident.SlotCount-1) {
		r.leftoverSince = time.Time{}
		w, ok := d.Swarm(r.id)
		if !ok || slices.ContainsFunc(d.Slots, func(s directory.SlotRange) bool { return s.Swarm == r.id }) ||
			d.Moving != nil {
			return nil
		}
		_, err := r.svc.cfg.Directory.Submit(ctx,
			dirstate.Encode(dirstate.NewReport(r.svc.cfg.Identity, d.Cluster, w)))
		return err
	}
	if r.leftoverSince.IsZero() {
		r.leftoverSince = time.Now()
	}
	if time.Since(r.leftoverSince) < r.svc.cfg.TidyAfter {
		return nil
	}
	return r.remove(ctx, 0, ident.SlotCount-1)
}
