package starlingtest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/node"
)

// usualDelay is that of every link that is not slow. It gives consecutive steps of a test different times.
const usualDelay = time.Millisecond

// A Host is a machine on the network: a *[Device] or a [Node].
type Host interface {
	hostIn(c *Cluster) (name string, err error)
}

// Node is the [Host] of the node with this number, from 1.
type Node int

func (n Node) name() string { return fmt.Sprint("node-", int(n)) }

func (n Node) hostIn(c *Cluster) (string, error) {
	_, err := c.isRunning(int(n))
	return n.name(), err
}

func (d *Device) hostIn(c *Cluster) (string, error) {
	if d.cluster != c {
		return "", fmt.Errorf("%s is a device of another cluster", d.rigged)
	}
	return d.host, nil
}

// Partition cuts the hosts off from all others, including later devices, until Heal. They still reach each other. It adds to
// earlier partitions. Nobody is told: connections fall silent, and time out.
//
// Partition, Heal and Slow need fake time.
func (c *Cluster) Partition(hosts ...Host) {
	c.t.Helper()
	c.must(c.inFakeTime("Partition", func() error {
		if len(hosts) == 0 {
			return errors.New("partition the network: got no hosts, want those of one side")
		}
		var side []string
		for _, h := range hosts {
			name, err := h.hostIn(c)
			if err != nil {
				return err
			}
			side = append(side, name)
		}
		c.network.sides = append(c.network.sides, side)
		c.network.Partition(side...)
		return nil
	}))
}

// Heal ends all partitions. It does not wait for the hosts to notice. Slow links stay slow.
func (c *Cluster) Heal() {
	c.t.Helper()
	c.must(c.inFakeTime("Heal", func() error {
		c.network.sides = nil
		c.network.Heal()
		return nil
	}))
}

// Slow delays everything that a host sends or receives, so a round trip takes twice the delay. A delay of 0 ends that.
// Between two slow hosts, the receiver's delay applies.
func (c *Cluster) Slow(host Host, delay time.Duration) {
	c.t.Helper()
	c.must(c.inFakeTime("Slow", func() error {
		if delay < 0 {
			return fmt.Errorf("slow a link: the delay %v is negative", delay)
		}
		name, err := host.hostIn(c)
		if err != nil {
			return err
		}
		if delay == 0 {
			c.network.Unshape(name)
		} else {
			c.network.Shape(memnet.Quality{Delay: delay}, name)
		}
		return nil
	}))
}

func (c *Cluster) inFakeTime(method string, do func() error) error {
	if c.network == nil {
		return fmt.Errorf("%s needs fake time: call NewCluster inside synctest.Test", method)
	}
	return c.within(c.cfg.Timeout, func(context.Context) error { return do() })
}

// A network connects the hosts of a cluster in fake time.
type network struct {
	*memnet.Network
	nodes []string
	sides [][]string // one side of each partition
}

func newNetwork() *network {
	n := &network{Network: memnet.New(1)}
	n.Shape(memnet.Quality{Delay: usualDelay})
	return n
}

func (n *network) nodeHosts(count int) (hosts []node.Host) {
	for i := range count {
		name := Node(i + 1).name()
		n.nodes = append(n.nodes, name)
		hosts = append(hosts, n.Host(name))
	}
	return hosts
}

func (n *network) dialer(host string) func(ctx context.Context, addr string) (net.Conn, error) {
	h := n.Host(host)
	return func(ctx context.Context, addr string) (net.Conn, error) { return h.DialContext(ctx, "tcp", addr) }
}

// isCutOff reports whether partitions separate a host from at least half of the nodes.
func (n *network) isCutOff(host string) bool {
	lost := 0
	for _, name := range n.nodes {
		separates := func(side []string) bool { return slices.Contains(side, host) != slices.Contains(side, name) }
		if slices.ContainsFunc(n.sides, separates) {
			lost++
		}
	}
	return 2*lost >= len(n.nodes)
}
