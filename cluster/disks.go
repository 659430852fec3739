package cluster

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/internal/retry"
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
			for _, r := range n.swarms.Replicas() {
				r.StopServing()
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
