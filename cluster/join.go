package cluster

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/rpc"
)

// A join token does not hold the cluster secret, without which nodes do not speak with each other. A new node
// registers with it on the client listener of another, where it knows who answers, and gets the secret once
// the directory has let it in. By then the token is used up.

// Join registers the node of cfg, which has a Ticket and no Secret, with the node at the other end of conn, a
// connection to its client listener, and returns the cluster secret. It may be repeated.
//
// Errors: Unauthenticated (the token was used, revoked or is over), Unavailable, Invalid.
func Join(ctx context.Context, cfg Config, conn grpc.ClientConnInterface) (secret private.Key, err error) {
	cfg.Secret = cfg.Ticket // it has none yet, and says nothing here that would need one
	if cfg, err = cfg.withDefaults(); err != nil {
		return secret, err
	}
	// The node's first own registration may follow in the same millisecond, and needs a higher serial.
	serial := uint64(time.Now().UnixMilli()) - 1
	d := &dirstate.Descriptor{Cluster: cfg.ClusterFile.ID, Serial: serial, Node: cfg.entry()}
	d.Node.Announce(directory.CurrentProtocol)
	command := dirstate.NewRegister(cfg.Identity, [32]byte{}, d)
	command.UseTicket(cfg.Ticket.Signing())
	if secret, err = rpc.Join(ctx, conn, dirstate.Encode(command)); err != nil {
		return secret, err
	}
	m, err := supervisor.OpenMeta(cfg.Dir)
	if err != nil {
		return secret, err
	}
	return secret, m.SetLost(false) // the directory lists the node, though it has had no replica
}
