package model

import (
	"context"
	"time"
)

// runningNodes returns the numbers of the nodes that have not left the cluster, once it is mended.
func (m *model) runningNodes() (numbers []int) {
	for i, n := range m.world.Nodes() {
		if n.Running {
			numbers = append(numbers, i)
		}
	}
	return numbers
}

// spareNode is a node other than the founder, on whose machine backups are restored.
var spareNode = param{
	name: "NODE",
	parse: func(m *model, c *call, word string) error {
		if err := healthyNode.parse(m, c, word); err != nil {
			return err
		}
		return missingIf(c.number == 0)
	},
	candidates: func(m *model, c *call) []string {
		return filter(healthyNode.candidates(m, c), func(number string) bool { return number != "0" })
	},
}

// shrinkCluster removes a running node.
func shrinkCluster(m *model, c *call) {
	m.mend()
	m.removeNodes(false, c.number)
}

// loseNode removes a node whose machine has vanished.
func loseNode(m *model, c *call) {
	m.mend()
	m.loseMachines(c.number)
}

// loseOtherNodes leaves only the founder, which is no majority.
func loseOtherNodes(m *model, _ *call) {
	m.mend()
	m.loseMachines(m.runningNodes()[1:]...)
}

func (m *model) loseMachines(nodes ...int) {
	m.pass(time.Minute) // new replicas catch up, so the remaining nodes have every message
	for _, i := range nodes {
		m.faults.vanished = append(m.faults.vanished, m.world.Net.Partition(m.world.NodeHost(i)))
		m.world.Crash(m.t, i)
	}
	m.removeNodes(true, nodes...)
}

func (m *model) removeNodes(lost bool, nodes ...int) {
	time.Sleep(electionTime)
	ctx, cancel := context.WithTimeout(m.t.Context(), patience)
	defer cancel()
	m.must("remove nodes", m.world.RemoveNodes(ctx, lost, nodes...))
	m.faults.restore = nil // a cold copy would bring back machines that are gone
	for _, i := range nodes {
		for m.world.Nodes()[i].Running { // it exits once it has learned of its removal
			m.must("wait for a removed node to exit", ctx.Err())
			time.Sleep(time.Second)
		}
	}
}

// fullCopy is available while the founder has a replica of every swarm.
var fullCopy = clusterParam(func(m *model) bool {
	running := len(m.runningNodes())
	return m.faults.none() && running > 1 && running <= 3
})
