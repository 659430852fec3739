package swarm

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

// A leader asks its followers for their free space every roomEvery, or every idleRoomEvery while nothing is written.
const (
	roomEvery     = 5 * time.Second
	idleRoomEvery = time.Minute
)

// full reports whether this replica has no space for more data.
func (r *Replica) full() bool { return r.svc.disk.Room().Level >= disk.Full }

// watchCapacity decides, on the leader, whether the swarm accepts more data. A majority of the replicas must
// have space, or a write would never be acknowledged. A leader that is full or slow transfers leadership to a
// replica that is not.
func (r *Replica) watchCapacity(ctx context.Context) {
	r.swarmFull.Store(false) // reset the state of an earlier leadership
	r.filesFull.Store(false)
	defer r.overLimit.Store(false)
	for ctx.Err() == nil {
		changes := r.svc.disk.Changes()
		d, _ := r.svc.view.Current()
		w, ok := d.Swarm(r.id)
		if !ok {
			return // the swarm was merged and is being removed
		}
		polled := r.group.Stats().LastIndex
		r.overLimit.Store(r.exceedsFileSpace(d))
		successor, any, full, tight := r.pollCapacity(ctx, w.Replicas)
		r.filesFull.Store(tight)
		if any || tight || r.svc.disk.Room().Level >= disk.Low {
			r.group.Compact(any)
		}
		if was := r.swarmFull.Swap(full); was != full && ctx.Err() == nil {
			r.svc.cfg.Logger.Warn("free space of the swarm has changed", "swarm", r.id, "full", full)
		}
		if !successor.IsZero() {
			if err := r.group.TransferLeadershipTo(ctx, successor); err != nil && ctx.Err() == nil {
				r.svc.cfg.Logger.Warn("cannot transfer leadership away from a full or slow disk", "swarm",
					r.id, "err", err)
			}
		}
		r.waitForNextPoll(ctx, changes, func() bool {
			return !any && !tight && r.group.Stats().LastIndex == polled && r.svc.view.Version() == d.Version
		})
	}
}

// compactWhenTight frees the space of deleted mail while the disk is tight, until ctx ends.
func (r *Replica) compactWhenTight(ctx context.Context) {
	for changed := true; ; {
		changes := r.svc.disk.Changes()
		var again <-chan time.Time // compaction may be waiting for less space than changes the level
		if r.svc.disk.Room().Tight {
			r.store.Compact()
			again = time.After(retry.UntilNext(roomEvery))
		}
		if changed && r.svc.disk.Room().Level >= disk.Low && r.CaughtUp() && !r.svc.sup.HasLoss(r.id) {
			if err := r.store.EmptyAside(); err != nil {
				r.svc.cfg.Logger.Warn("cannot delete files that were set aside", "swarm", r.id, "err", err)
			}
		}
		select {
		case <-changes:
			changed = true
		case <-again:
			changed = false
		case <-ctx.Done():
			return
		}
	}
}

// waitForNextPoll waits for roomEvery, or up to idleRoomEvery while idle reports true, unless the disk changes.
func (r *Replica) waitForNextPoll(ctx context.Context, changes <-chan struct{}, idle func() bool) {
	for began := time.Now(); ; {
		select {
		case <-changes:
			return
		case <-ctx.Done():
			return
		case <-time.After(retry.UntilNext(cmp.Or(r.svc.cfg.RoomEvery, roomEvery))):
		}
		if !idle() || time.Since(began) >= idleRoomEvery {
			return
		}
	}
}

// exceedsFileSpace reports whether the swarm stores more than its slots' share of the space for files. Messages count
// too, but are never refused for it.
func (r *Replica) exceedsFileSpace(d *directory.Directory) bool {
	limit := d.Params.FileSpace()
	if limit == 0 {
		return false
	}
	var slots uint64
	for _, s := range d.Slots {
		if s.Swarm == r.id {
			slots += uint64(s.Last-s.First) + 1
		}
	}
	stats, err := r.store.Stats()
	return err == nil && stats.Bytes > limit*slots/ident.SlotCount
}

// pollCapacity polls the other replicas' disks. It returns a better leader if this replica is full or writes
// four times slower, and otherwise zero. It also reports whether any replica is full, whether the swarm is
// full, and whether it is too full for files. An unreachable replica counts as full once another one is.
func (r *Replica) pollCapacity(ctx context.Context, replicas []ident.NodeID) (successor ident.NodeID, any,
	full, tight bool) {
	ctx, cancel := context.WithTimeout(ctx, peers.Timeout)
	defer cancel()
	own, slow := r.full(), r.svc.disk.Slow()
	roomy, furthest := 0, uint64(0)
	any = own
	if !own {
		roomy++
	}
	wide := 0 // replicas with space for files
	if tight = r.svc.disk.Room().Tight; !tight {
		wide++
	}
	for node, a := range r.svc.peers.Ask(ctx, replicas, r.svc.peers.SharedStatus) {
		i := slices.IndexFunc(a.Groups, func(g wire.GroupStatus) bool { return g.Group == r.id })
		if i >= 0 && a.Groups[i].Tight {
			tight = true
		} else if i >= 0 {
			wide++
		}
		switch {
		case i < 0:
		case a.Groups[i].Full:
			any = true
		default:
			roomy++
			took := r.group.AppendLatency(node)
			if (own || took > 0 && took < slow/4) && a.Groups[i].Applied >= furthest {
				successor, furthest = node, a.Groups[i].Applied
			}
		}
	}
	return successor, any, any && roomy <= len(replicas)/2, tight && wide <= len(replicas)/2
}

// majorityFull reports whether most replicas are full, in which case none can be elected.
func (r *Replica) majorityFull(ctx context.Context) bool {
	d, _ := r.svc.view.Current()
	w, _ := d.Swarm(r.id)
	_, _, full, _ := r.pollCapacity(ctx, w.Replicas)
	return full
}

// checkCapacity rejects writes when space is short, files before messages. Deletions pass while the log
// can take them.
func (r *Replica) checkCapacity(req *envelope.Request) error {
	if r.readOnly.Load() {
		return disk.ErrFull("handle request")
	}
	full := r.swarmFull.Load() || r.svc.disk.Room().Level >= disk.Spent
	tight := r.filesFull.Load() || r.overLimit.Load()
	if !full && !tight {
		return nil
	}
	for _, op := range req.Ops {
		s, store := op.(envelope.Store)
		switch {
		case store && full:
			return disk.ErrFull("handle request")
		case store && s.Namespace == envelope.Blobs && len(s.Body) > statemachine.SmallBlob:
			return disk.ErrTight("handle request")
		}
	}
	return nil
}
