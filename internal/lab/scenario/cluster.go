package scenario

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
)

// KillLeader returns a Config.Disturb for an in-process cluster. It crashes the leader of the peer's swarm,
// without a flush or a leave, to force a failover. The repair restarts the node, waits until it is ready, and
// moves the leadership once more, this time gracefully.
func KillLeader(c *node.Embedded) Disturb {
	return func(ctx context.Context, id ident.Peer) (func(context.Context) error, error) {
		leader, err := leaderOf(ctx, c, id, -1)
		if err != nil {
			return nil, err
		}
		if err := c.Crash(leader); err != nil {
			return nil, err
		}
		return func(ctx context.Context) error {
			if err := c.Restart(ctx, leader); err != nil {
				return err
			}
			next, err := leaderOf(ctx, c, id, leader)
			if err != nil {
				return err
			}
			if err := c.Stop(next); err != nil {
				return err
			}
			if err := c.Restart(ctx, next); err != nil {
				return err
			}
			return c.WaitReady(ctx)
		}, nil
	}
}

// CutLeader returns a Config.Disturb for an in-process cluster. It disconnects the leader of the peer's swarm
// from the network, so that its state becomes stale. The repair reconnects it.
func CutLeader(c *node.Embedded) Disturb {
	return func(ctx context.Context, id ident.Peer) (func(context.Context) error, error) {
		leader, err := leaderOf(ctx, c, id, -1)
		if err != nil {
			return nil, err
		}
		c.Cut(leader)
		return func(ctx context.Context) error {
			c.Heal(leader)
			return c.WaitReady(ctx)
		}, nil
	}
}

// LeaderOf returns the node that leads the swarm of a peer's mailbox. It waits until there is one.
func LeaderOf(ctx context.Context, c *node.Embedded, id ident.Peer) (int, error) {
	return leaderOf(ctx, c, id, -1)
}

// MailboxOf returns the mailbox of an account or a group in a cluster.
func MailboxOf(cluster ident.ClusterID, id ident.Peer) (ident.MailboxID, error) {
	if g, ok := id.(ident.GroupID); ok {
		return account.GroupMailboxOf(g, cluster)
	}
	return account.MailboxOf(ident.AccountID(id.Key()), cluster)
}

// leaderOf asks a running node other than besides for the leader of the peer's swarm.
func leaderOf(ctx context.Context, c *node.Embedded, id ident.Peer, besides int) (int, error) {
	mailbox, err := MailboxOf(c.ClusterFile().ID, id)
	if err != nil {
		return 0, err
	}
	for {
		for i, n := range c.Nodes() {
			if !n.Running || i == besides {
				continue
			}
			if leader, err := c.LeaderOf(ctx, i, mailbox); err == nil {
				return leader, nil
			}
		}
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			return 0, fault.Wrap(fault.Unavailable, "find leader", ctx.Err())
		}
	}
}
