package core

import (
	"context"
	"net"

	"github.com/starling-swarm/starling/client/internal/circuit"
	"github.com/starling-swarm/starling/client/internal/grind"
	"github.com/starling-swarm/starling/internal/transport/rpc"
)

// circuits adapts circuit.Network to the Network interface.
type circuits struct{ *circuit.Network }

// NewCircuits returns the onion network of a cluster. It connects when Run is called. Errors: Invalid,
// Corrupt (the files in its directory).
func NewCircuits(cfg NetworkConfig) (Network, error) {
	n, err := newCircuits(cfg)
	if err != nil {
		return nil, err
	}
	return circuits{n}, nil
}

func newCircuits(cfg NetworkConfig) (*circuit.Network, error) {
	var yield func()
	if grind.OneThread {
		yield = grind.Yield
	}
	return circuit.New(circuit.Config{
		Cluster: cfg.Cluster, Dir: cfg.Dir, Mailbox: cfg.Mailbox, Logger: cfg.Logger, Clock: cfg.Clock,
		Dial: onTCP(cfg.Dial), ProxyTime: cfg.ProxyTime, DialUDP: cfg.DialUDP, Identity: cfg.Identity,
		NotBefore: cfg.NotBefore, OnBusy: cfg.OnBusy, OnOutage: cfg.OnOutage, Yield: yield,
	})
}

// onTCP adapts a TCP dial function to rpc.DialFunc. It returns nil if dial is nil.
func onTCP(dial func(context.Context, string) (net.Conn, error)) rpc.DialFunc {
	if dial == nil {
		return nil
	}
	return func(ctx context.Context, _, addr string) (net.Conn, error) { return dial(ctx, addr) }
}

// Run calls circuit.Network.Run. If ctx has ended, it returns ctx's error instead of the network's.
func (n circuits) Run(ctx context.Context) error {
	err := n.Network.Run(ctx)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}
