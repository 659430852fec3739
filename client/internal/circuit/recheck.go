package circuit

import "github.com/starling-swarm/starling/internal/transport/rpc"

// Recheck tests the connections to guards and replaces dead ones, and ends the pause between two dials.
func (n *Network) Recheck() {
	n.rechecked.Fire()
	n.mu.Lock()
	conns := map[*guard]*rpc.Conn{}
	for _, g := range n.guards {
		if g.up() {
			conns[g] = g.conn
		}
	}
	n.mu.Unlock()
	for g, conn := range conns {
		n.reconnect(g, conn)
	}
}
