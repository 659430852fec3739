package cluster

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/wire"
)

// newDisk watches what lies below the data directory.
func newDisk(cfg *Config) *disk.Disk {
	c := cfg.Disk
	c.Dir, c.Segment, c.OnGiveUp = cfg.Dir, cfg.WALSegmentBytes, cfg.OnHung
	return disk.New(c)
}

// watchDisk ends what this node leads when its disk hangs: whoever serves may wait for the disk itself, and
// would not notice.
func (n *Node) watchDisk(ctx context.Context) error {
	for {
		changes := n.disk.Changes()
		if err := n.disk.Hung(); err != nil {
			n.mu.Lock()
			replicas := make([]*replica, 0, len(n.replicas))
			for _, r := range n.replicas {
				replicas = append(replicas, r)
			}
			n.mu.Unlock()
			for _, r := range replicas {
				r.setLeadership(nil)
			}
			// The log may lie on the same disk.
			go n.cfg.Logger.Error("the disk hangs, other nodes take over", "err", err)
		}
		n.changed.Fire()
		select {
		case <-changes:
		case <-ctx.Done():
			return nil
		}
	}
}

// measureEvery is how often a node looks at the room on its disk, and roomEvery how often a leader asks its
// followers for theirs.
const (
	measureEvery = time.Second
	touchEvery   = 10 // measurements between two signs of life that a disk at rest must give
	roomEvery    = 5 * time.Second
)

// measureDisk keeps the figures of the disk fresh.
func (n *Node) measureDisk(ctx context.Context) error {
	for i := 0; ctx.Err() == nil; i++ {
		n.disk.Measure()
		if i%touchEvery == 0 {
			n.disk.Touch()
		}
		retry.Wait(ctx, nil, measureEvery)
	}
	return nil
}

// full reports whether this replica should not get more to store.
func (r *replica) full() bool { return r.n.disk.Room().Level >= disk.Full }

// watchCapacity decides, on the leader, whether the swarm takes more to store: a majority of its replicas must
// have room, because what only a minority could keep would never be acknowledged. A leader that is full or
// slow itself hands over to a replica that is not.
func (r *replica) watchCapacity(ctx context.Context) {
	r.swarmFull.Store(false) // what was so in an earlier reign
	r.filesFull.Store(false)
	for ctx.Err() == nil {
		changes := r.n.disk.Changes()
		d, _ := r.n.view.Current()
		w, ok := d.Swarm(r.id)
		if !ok {
			return // it was merged into another, and ends
		}
		successor, any, full, tight := r.pollCapacity(ctx, w.Replicas)
		r.filesFull.Store(tight)
		if any || r.n.disk.Room().Level >= disk.Low {
			r.group.Compact()
		}
		if was := r.swarmFull.Swap(full); was != full && ctx.Err() == nil {
			r.n.cfg.Logger.Warn("room in the swarm has changed", "swarm", r.id, "full", full)
		}
		if !successor.IsZero() {
			if err := r.group.TransferLeadershipTo(ctx, successor); err != nil && ctx.Err() == nil {
				r.n.cfg.Logger.Warn("node with a full or slow disk still leads", "swarm", r.id, "err", err)
			}
		}
		retry.Wait(ctx, changes, retry.UntilNext(cmp.Or(r.n.cfg.roomEvery, roomEvery)))
	}
}

// pollCapacity asks the other replicas. heir should lead instead of this one, which has no room or takes four
// times as long to write; zero: this one is right. any: a replica is full; full: so many are that the swarm
// is. A replica that does not answer counts as full once another is. tight is full for files.
func (r *replica) pollCapacity(ctx context.Context, replicas []ident.NodeID) (successor ident.NodeID, any,
	full, tight bool) {
	ctx, cancel := context.WithTimeout(ctx, peers.Timeout)
	defer cancel()
	own, slow := r.full(), r.n.disk.Slow()
	roomy, furthest := 0, uint64(0)
	any = own
	if !own {
		roomy++
	}
	wide := 0 // replicas with room for files
	if tight = r.n.disk.Room().Tight; !tight {
		wide++
	}
	for node, a := range r.n.peers.Ask(ctx, replicas, r.n.peers.SharedStatus) {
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

// majorityFull reports whether most replicas have no room left: then nobody can lead either.
func (r *replica) majorityFull(ctx context.Context) bool {
	d, _ := r.n.view.Current()
	w, _ := d.Swarm(r.id)
	_, _, full, _ := r.pollCapacity(ctx, w.Replicas)
	return full
}

// smallBlob is the size, in bytes, up to which a blob is no part of a file, but what links devices or leads
// to a group.
const smallBlob = 16 << 10

// checkCapacity refuses what would store more where there is no room, and files before messages. What deletes is
// always taken.
func (r *replica) checkCapacity(req *envelope.Request) error {
	full, tight := r.swarmFull.Load() || r.n.disk.Room().Level >= disk.Spent, r.filesFull.Load()
	if !full && !tight {
		return nil
	}
	for _, op := range req.Ops {
		s, store := op.(envelope.Store)
		switch {
		case store && full:
			return disk.ErrFull("handle request")
		case store && s.Namespace == envelope.Blobs && len(s.Body) > smallBlob:
			return disk.ErrTight("handle request")
		}
	}
	return nil
}

// diskProblems says that little room is left, or that the disk is slow.
func (n *Node) diskProblems() (out []string) {
	if p := roomProblem(n.disk.Room(), n.cfg.Dir); p != "" {
		out = append(out, p)
	}
	if slow := n.disk.Slow(); slow > 0 {
		out = append(out, "the disk is slow, a write takes "+slow.Round(time.Millisecond).String()+
			": see what else uses it (iostat -x 5)")
	}
	return out
}

func roomProblem(room disk.Room, dir string) string {
	advice := ": delete what is not Starling's, or enlarge the disk of " + dir
	switch {
	case room.Level == disk.Roomy:
		return ""
	case room.Level == disk.Low && room.Tight:
		return "the disk fills up, " + room.String() + "; what is left is for messages, not for files" + advice
	case room.Level == disk.Low:
		return "the disk fills up, " + room.String() + advice
	}
	return "the disk is full, " + room.String() + "; it takes no more stores until there is room" + advice
}
