package cluster

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc"

	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/transport/rpc"
)

// A join token does not contain the cluster secret, which nodes need to talk to each other. A new node
// therefore registers through another node's client listener, which it can authenticate, and receives the
// secret once the directory has admitted it. That uses up the token.

// Join registers the node of cfg, which has a Ticket but no Secret, and returns the cluster secret. conn is a
// connection to another node's client listener. The caller must accept TCP connections at the
// addresses of cfg, which the cluster tries. Join is safe to retry.
//
// Errors: Unauthenticated (the token was used, revoked or has expired), Unavailable, Invalid (also for a wrong
// clock or a closed port; the token is then unused).
func Join(ctx context.Context, cfg Config, conn grpc.ClientConnInterface) (secret private.Key, err error) {
	cfg.Secret = cfg.Ticket // a placeholder: nothing here uses the secret
	if cfg, err = cfg.withDefaults(); err != nil {
		return secret, err
	}
	if err := checkCluster(ctx, &cfg, conn); err != nil {
		return secret, err
	}
	// The node's first own registration may follow in the same millisecond, and needs a higher serial.
	serial := uint64(time.Now().UnixMilli()) - 1
	d := &dirstate.Descriptor{Cluster: cfg.ClusterFile.ID, Serial: serial, Node: cfg.entry()}
	d.Node.Announce(directory.CurrentProtocol)
	command := dirstate.NewRegister(cfg.Identity, [32]byte{}, d)
	command.UseTicket(cfg.Ticket.Signing())
	if secret, err = rpc.Join(ctx, conn, dirstate.Encode(command)); err != nil {
		if refusal, ok := errors.AsType[*fault.Error](err); ok {
			refusal.Op = opJoin // instead of the name of the call
		}
		return secret, err
	}
	m, err := supervisor.OpenMeta(cfg.Dir)
	if err != nil {
		return secret, err
	}
	return secret, m.SetLost(false) // the directory lists the node, but it has had no replicas
}
