package cluster

import (
	"context"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

// Leads returns the number of swarms that this node leads. It does not use the network.
func (n *Node) Leads() (count int) {
	var s wire.NodeStatus
	n.swarms.AddStatus(&s)
	for _, g := range s.Groups {
		if g.Leads {
			count++
		}
	}
	return count
}

// slowSchedule is the average wait for a processor from which the node reports that it is short of one.
const slowSchedule = 50 * time.Millisecond

// processorWait is the moving average of the time that a runnable goroutine waits.
type processorWait struct{ average atomic.Int64 }

// sleep waits for d, and measures how much later the caller runs again. Only one goroutine may call it.
func (p *processorWait) sleep(ctx context.Context, d time.Duration) {
	due := time.Now().Add(d)
	retry.Wait(ctx, nil, d)
	runtime.Gosched() // a timer's goroutine goes first, unlike most work
	p.observe(time.Since(due))
}

func (p *processorWait) observe(waited time.Duration) {
	waited = min(max(waited, 0), 4*slowSchedule) // a suspended machine is not a busy one
	p.average.Add((int64(waited) - p.average.Load()) / 16)
}

// loadProblems names the resources, other than the disk, that the node is short of.
func (n *Node) loadProblems() (out []string) {
	if waits := time.Duration(n.processor.average.Load()); waits >= slowSchedule {
		out = append(out, "the processor is overloaded, work waits "+waits.Round(time.Millisecond).String()+
			" or more for it: check what else uses it (top), or add cores or nodes")
	}
	if n.cfg.RelayProblems != nil {
		out = append(out, n.cfg.RelayProblems()...)
	}
	return out
}
