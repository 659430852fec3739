package model

import (
	"context"
	"errors"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/lab/memnet"
)

// electionTime lets the directory elect a leader after a restart. A node is ready before that.
const electionTime = 6 * time.Second

// clusterFaults holds the faults of the cluster that are in effect.
type clusterFaults struct {
	crashed    []int
	partitions []func() // each heals one
	vanished   []func() // each reconnects the host of a lost machine, whose name a restored cluster uses again
	stated     bool     // the directory will state the restore, so that members can repair their groups
	restore    func()   // returns the cluster to its backup; nil without one
	backedUp   time.Time
}

func (f *clusterFaults) none() bool { return len(f.crashed) == 0 && len(f.partitions) == 0 }

func sleep(m *model, c *call) { m.pass(c.duration) }

func turnOff(m *model, c *call) { m.halt(c.device) }

func turnOn(m *model, c *call) { m.reconnect(c.device) }

func cutOff(m *model, c *call) {
	if c.device.heal == nil {
		c.device.heal = m.world.Net.Partition(c.device.name)
	}
}

func crashNode(m *model, c *call) {
	m.world.Crash(m.t, c.number)
	m.faults.crashed = append(m.faults.crashed, c.number)
}

func isolateNode(m *model, c *call) {
	m.faults.partitions = append(m.faults.partitions, m.world.Net.Partition(m.world.NodeHost(c.number)))
}

// throttleNode gives a node a line that a few messages fill, so that the cluster is busy.
func throttleNode(m *model, c *call) {
	host := m.world.NodeHost(c.number)
	m.world.Net.Shape(memnet.Quality{Delay: linkDelay, Rate: memnet.Mbit / 2}, host)
	m.faults.partitions = append(m.faults.partitions, func() { m.world.Net.Shape(memnet.Quality{Delay: linkDelay}, host) })
}

// splitNetwork puts a node and a device on one side of a partition.
func splitNetwork(m *model, c *call) {
	heal := m.world.Net.Partition(m.world.NodeHost(c.number), c.device.name)
	m.faults.partitions = append(m.faults.partitions, heal)
}

func mendCluster(m *model, _ *call) { m.mend() }

func (m *model) mend() {
	for _, heal := range m.faults.partitions {
		heal()
	}
	if len(m.faults.crashed) > 0 {
		time.Sleep(time.Second) // the directory ignores a registration in the millisecond of the last
	}
	// Nodes start together, because one is not ready before it has a majority.
	ctx, cancel := context.WithTimeout(m.t.Context(), patience)
	defer cancel()
	var restarts errgroup.Group
	for _, i := range m.faults.crashed {
		restarts.Go(func() error { return m.world.Embedded.Restart(ctx, i) })
	}
	m.must("restart nodes", restarts.Wait())
	m.faults.crashed = nil
	m.faults.partitions = nil
}

func growCluster(m *model, _ *call) {
	time.Sleep(10 * time.Second) // nodes that have just started have yet to elect the directory's leader
	m.world.Join(m.t)
}

// relabelNodes confirms three zones, and a small disk for one node, so that replicas and signers move.
func relabelNodes(m *model, c *call) {
	time.Sleep(electionTime)
	order := cluster.Order{Verb: cluster.Confirm}
	for at, i := range m.runningNodes() {
		labels := cluster.Labels{Zone: strconv.Itoa(at % 3), Weight: 100}
		if i == c.number {
			labels.Weight = 1
		}
		order.Confirmations = append(order.Confirmations, cluster.Confirmation{Node: m.world.Nodes()[i].ID, Labels: labels})
	}
	ctx, cancel := context.WithTimeout(m.t.Context(), patience)
	defer cancel()
	m.must("confirm nodes", m.world.Submit(ctx, order))
}

// withDevicesOff mends the cluster and runs f while no device runs.
func (m *model) withDevicesOff(f func()) {
	m.mend()
	running := filter(m.devices(), func(d *device) bool { return d.stop != nil })
	for _, d := range running {
		m.halt(d)
	}
	m.noteConnections()
	f()
	for _, d := range running {
		if !d.removed() {
			m.start(d)
		}
	}
}

// passDowntime lets time pass with everything off, which costs no processor time.
func passDowntime(m *model, c *call) {
	m.withDevicesOff(func() { m.world.Off(m.t, c.duration) })
}

// setKeepDays changes the limit.
func setKeepDays(m *model, c *call) {
	time.Sleep(electionTime)
	ctx, cancel := context.WithTimeout(m.t.Context(), patience)
	defer cancel()
	m.must("set keep-days", m.world.SetLimit(ctx, "keep-days", uint64(c.number)))
	m.keep = min(m.keep, time.Duration(c.number)*day)
}

// setFileDays and expireFiles give the oracle no excuse, so a script must let each device get its files in time.
func setFileDays(m *model, c *call) {
	ctx, cancel := context.WithTimeout(m.t.Context(), patience)
	defer cancel()
	m.must("set file-days", m.world.SetLimit(ctx, "file-days", uint64(c.number)))
}

func expireFiles(m *model, _ *call) {
	deleted, err := m.world.ExpireFiles(m.t.Context(), cluster.FileExpiry{Until: time.Now()})
	if err == nil && deleted.Files == 0 {
		err = errors.New("there were none")
	}
	m.must("expire files", err)
}
