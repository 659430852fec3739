package wire

import (
	"context"
	"slices"

	"github.com/starling-swarm/starling/internal/directory"
	pb "github.com/starling-swarm/starling/proto/starling/v1"
)

// Ports is a set of a node's ports.
type Ports uint8

// The ports.
const (
	ClientPort Ports = 1 << iota
	PeerPort
	GossipTCP
	GossipUDP
	CallsUDP
	// CallsTried is not a port. It says that the node's call relay answered, so that CallsUDP is known.
	CallsTried
)

// Addrs are the addresses that a node advertises. Empty ones are not known.
type Addrs struct {
	Client       []string
	Peer, Gossip string
}

// Reach asks a node to probe the caller's addresses, and returns the ports that did not answer.
func (p Peer) Reach(ctx context.Context, a Addrs) (blocked Ports, err error) {
	resp, err := pb.NewUpkeepClient(p.Conn).Reach(ctx,
		&pb.ReachRequest{ClientAddrs: a.Client, PeerAddr: a.Peer, GossipAddr: a.Gossip})
	return Ports(resp.GetBlocked()), err
}

// ReadReach validates and converts a ReachRequest. Errors: Invalid.
func ReadReach(p *pb.ReachRequest) (Addrs, error) {
	a := Addrs{Client: p.GetClientAddrs(), Peer: p.GetPeerAddr(), Gossip: p.GetGossipAddr()}
	long := func(addr string) bool { return len(addr) > directory.MaxAddr }
	if len(a.Client) > directory.MaxClientAddrs || slices.ContainsFunc(a.Client, long) || long(a.Peer) ||
		long(a.Gossip) {
		return a, bad("too many addresses, or a long one")
	}
	return a, nil
}
