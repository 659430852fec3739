package cluster

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/gossip"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/netfault"
	"github.com/starling-swarm/starling/internal/text/plain"
	"github.com/starling-swarm/starling/internal/wire"
)

// A node behind a firewall still reaches the others, and looks healthy to itself. Status therefore probes the
// ports of every other node, and asks some of them to probe this node's.
const (
	reachTimeout = 1500 * time.Millisecond // allows for one lost SYN
	witnesses    = 2                       // nodes that probe this node's ports
)

// PortCheck is the result of probing one port of a node from another node.
type PortCheck struct {
	Node, From ident.NodeID // Node is zero for an address of Config.Join
	Addr       string       // host:port
	Protocol   string       // "tcp" or "udp"
	Purpose    string       // "clients", "nodes", "gossip" or "calls"
	Open       bool
}

// tryNode is like tryPorts for a node of the directory, and also probes its call relay.
func (n *Node) tryNode(ctx context.Context, id ident.NodeID, a wire.Addrs) wire.Ports {
	var calls wire.Ports
	var probing sync.WaitGroup
	if n.cfg.ProbeCalls != nil {
		probing.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, reachTimeout)
			defer cancel()
			if running, udp := n.cfg.ProbeCalls(ctx, id); udp {
				calls = wire.CallsTried
			} else if running {
				calls = wire.CallsTried | wire.CallsUDP
			}
		})
	}
	blocked := tryPorts(ctx, n.cfg.Faults, a)
	probing.Wait()
	return blocked | calls
}

// tryPorts returns the ports at a that do not answer. One reachable client address is enough.
func tryPorts(ctx context.Context, sw *netfault.Switch, a wire.Addrs) wire.Ports {
	ctx, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	var mu sync.Mutex
	var all sync.WaitGroup
	var tried, open wire.Ports
	try := func(port wire.Ports, addr string) {
		if addr == "" {
			return
		}
		tried |= port
		all.Go(func() {
			if portAnswers(ctx, sw, port, addr) {
				mu.Lock()
				defer mu.Unlock()
				if open |= port; open == tried {
					cancel()
				}
			}
		})
	}
	mu.Lock() // hold back results until all probes have started
	for _, addr := range a.Client {
		try(wire.ClientPort, addr)
	}
	try(wire.PeerPort, a.Peer)
	try(wire.GossipTCP, a.Gossip)
	try(wire.GossipUDP, a.Gossip)
	mu.Unlock()
	all.Wait()
	return tried &^ open
}

func portAnswers(ctx context.Context, sw *netfault.Switch, port wire.Ports, addr string) bool {
	if port == wire.GossipUDP {
		return gossip.AnswersUDP(ctx, sw, addr)
	}
	conn, err := sw.Dial(ctx, "tcp", addr)
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}

// portChecks lists the known ports at a.
func portChecks(node, from ident.NodeID, a wire.Addrs, blocked wire.Ports) (out []PortCheck) {
	add := func(port wire.Ports, addr, protocol, purpose string) {
		if addr != "" {
			out = append(out, PortCheck{node, from, addr, protocol, purpose, blocked&port == 0})
		}
	}
	add(wire.ClientPort, cmp.Or(a.Client...), "tcp", "clients")
	if blocked&wire.CallsTried != 0 {
		add(wire.CallsUDP, cmp.Or(a.Client...), "udp", "calls")
	}
	add(wire.PeerPort, a.Peer, "tcp", "nodes")
	add(wire.GossipTCP, a.Gossip, "tcp", "gossip")
	add(wire.GossipUDP, a.Gossip, "udp", "gossip")
	return out
}

// checkPorts probes the ports of the other nodes of d, and asks some that answered to probe this node's.
func (n *Node) checkPorts(ctx context.Context, d *directory.Directory,
	answers map[ident.NodeID]*wire.NodeStatus) []PortCheck {
	results := make([][]PortCheck, 2*len(d.Nodes))
	own := wire.Addrs{Client: n.cfg.ClientAddrs, Peer: n.cfg.PeerAddr, Gossip: n.cfg.GossipAdvertise}
	var all sync.WaitGroup
	asked := 0
	for i := range d.Nodes {
		e := &d.Nodes[i]
		if e.ID == n.id || e.State == directory.Removed {
			continue
		}
		a := wire.Addrs{Client: directory.DirectAddrs(e.ClientAddrs), Peer: e.PeerAddr}
		if s := answers[e.ID]; s != nil {
			a.Gossip = s.GossipAddr
		}
		all.Go(func() { results[2*i] = portChecks(e.ID, n.id, a, n.tryNode(ctx, e.ID, a)) })
		if answers[e.ID] == nil || e.Protocol() < directory.ReachProtocol || asked == witnesses {
			continue
		}
		asked++
		all.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, reachTimeout+time.Second)
			defer cancel()
			if blocked, err := n.tryPortsFrom(ctx, e.ID, own); err == nil {
				results[2*i+1] = portChecks(n.id, e.ID, own, blocked)
			}
		})
	}
	all.Wait()
	if ctx.Err() != nil {
		return nil // the probes were cut short, so their results are invalid
	}
	return slices.Concat(results...)
}

// checkEntry probes the ports through which a node without a directory would fetch one.
func (n *Node) checkEntry(ctx context.Context) []PortCheck {
	var targets []wire.Addrs
	for _, addr := range n.cfg.Join {
		targets = append(targets, wire.Addrs{Gossip: addr})
	}
	for _, id := range n.neighbours.ids() {
		if g, ok := n.neighbours.get(id); ok {
			targets = append(targets, wire.Addrs{Peer: g.peerAddr})
		}
	}
	results := make([][]PortCheck, len(targets))
	var all sync.WaitGroup
	for i, a := range targets {
		all.Go(func() { results[i] = portChecks(ident.NodeID{}, n.id, a, tryPorts(ctx, n.cfg.Faults, a)) })
	}
	all.Wait()
	return slices.Concat(results...)
}

// addPorts adds checks to s, and a problem for each blocked port. A node without any open port is down, which
// is reported elsewhere.
func (s *Status) addPorts(checks []PortCheck) {
	s.Ports = checks
	for i, c := range checks {
		up := c.Node.IsZero() || slices.ContainsFunc(checks, func(o PortCheck) bool {
			return o.Node == c.Node && o.Open || o.From == c.Node
		})
		again := slices.ContainsFunc(checks[:i], func(o PortCheck) bool {
			return !o.Open && o.Addr == c.Addr && o.Protocol == c.Protocol
		})
		host, port, err := net.SplitHostPort(c.Addr)
		if c.Open || !up || again || err != nil {
			continue
		}
		what := fmt.Sprintf("%s port %s (for %s) of %s is blocked: node %s gets no answer there",
			strings.ToUpper(c.Protocol), port, c.Purpose, host, c.From.Short())
		if c.Node.IsZero() {
			what += ", unless the node is down"
		} else {
			what = "node " + c.Node.Short() + ": " + what
		}
		if c.Purpose == "calls" {
			what += "; calls use TLS instead, which suffers more from packet loss"
		}
		s.Blocked++
		s.Problems = append(s.Problems, Problem{What: what, Try: fmt.Sprintf(
			"ufw allow %s   # on that machine; also check its provider's firewall and any NAT",
			plain.Arg(port+"/"+c.Protocol))})
	}
}
