package cluster

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/disk"
)

// newDisk returns the monitor of the data directory's disk.
func newDisk(cfg *Config) *disk.Disk {
	c := cfg.Disk
	c.Dir, c.Segment, c.OnGiveUp = cfg.Dir, cfg.WALSegmentBytes, cfg.OnHung
	return disk.New(c)
}

// watchDisk gives up the node's leaderships when its disk hangs. A leader's own loop may be blocked on the
// disk and would not notice.
func (n *Node) watchDisk(ctx context.Context) error {
	for {
		changes := n.disk.Changes()
		if err := n.disk.Hung(); err != nil {
			for _, r := range n.swarms.Replicas() {
				r.StopServing()
			}
			// The log file may be on the same disk.
			go n.cfg.Logger.Error("the disk hangs, giving up leadership", "err", err)
		}
		n.changed.Fire()
		select {
		case <-changes:
		case <-ctx.Done():
			return nil
		}
	}
}

const (
	measureEvery = time.Second // between two measurements of free space
	// touchEvery is the number of measurements between two test writes. Each makes the file system flush the disk.
	touchEvery = 15 * 60
)

// measureDisk measures the disk, and between measurements the processor, until ctx ends.
func (n *Node) measureDisk(ctx context.Context) error {
	for i := 0; ctx.Err() == nil; i++ {
		n.disk.Measure()
		if i%touchEvery == 0 {
			n.disk.Touch()
		}
		n.processor.sleep(ctx, measureEvery)
	}
	return nil
}

// diskProblems reports a disk that is nearly full or slow.
func (n *Node) diskProblems() (out []string) {
	if p := roomProblem(n.disk.Room(), n.cfg.Dir); p != "" {
		out = append(out, p)
	}
	if slow := n.disk.Slow(); slow > 0 {
		out = append(out, "the disk is slow, a write takes "+slow.Round(time.Millisecond).String()+
			": check what else uses it (iostat -x 5)")
	}
	return out
}

func roomProblem(room disk.Room, dir string) string {
	advice := ": delete files that are not Starling's, run swarmd files expire, or enlarge the disk of " + dir
	switch {
	case room.Level == disk.Roomy:
		return ""
	case room.Level == disk.Low && room.Tight:
		return "the disk is filling up, " + room.String() + "; the rest is reserved for messages, so files " +
			"are rejected" + advice
	case room.Level == disk.Low:
		return "the disk is filling up, " + room.String() + advice
	}
	return "the disk is full, " + room.String() + "; it rejects writes until space is free" + advice
}
