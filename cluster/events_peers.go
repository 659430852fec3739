package cluster

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/dirview"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
)

const (
	// firstContact is the time that a node gets to appear, after it has joined or this one has started.
	firstContact = 30 * time.Second
	// The pause between the lines about an unreachable node doubles within these bounds.
	firstReminder, lastReminder = 10 * time.Minute, 24 * time.Hour
)

// contact is what the log has said of another node.
type contact struct {
	since    time.Time     // of the last connection, or of the first check
	failures int           // checks since then
	next     time.Time     // before which its absence gets no line
	pause    time.Duration // before that line; 0: the absence has had none
}

// logPeers logs the nodes that become unreachable or return, until ctx ends.
func (n *Node) logPeers(ctx context.Context) error {
	contacts := make(map[ident.NodeID]contact)
	for retry.Sleep(ctx, eventPoll) == nil {
		d, _ := n.view.Current()
		if d == nil {
			continue
		}
		for _, id := range dirview.ActiveNodes(d) {
			if id == n.id {
				continue
			}
			c, known := contacts[id]
			if !known {
				c = contact{since: time.Now(), next: time.Now().Add(firstContact)}
			}
			contacts[id] = n.logPeer(ctx, id, c)
		}
	}
	return nil
}

func (n *Node) logPeer(ctx context.Context, id ident.NodeID, c contact) contact {
	now := time.Now()
	if n.peers.Reconnect(id) {
		n.peers.Meet(ctx, id, eventPoll)
		if c.pause > 0 {
			n.cfg.Logger.Info("node has returned", "peer", n.nameOf(id), "after", since(c.since), "failed_checks", c.failures)
		}
		return contact{since: now}
	}
	c.failures++
	if c.failures == 1 || now.Before(c.next) { // the first check may have found the connection idle
		return c
	}
	if c.pause == 0 {
		n.cfg.Logger.Warn("node is unreachable", "peer", n.nameOf(id))
	} else {
		n.cfg.Logger.Warn("node is still unreachable", "peer", n.nameOf(id), "for", since(c.since), "failed_checks", c.failures)
	}
	c.pause = retry.Double(c.pause, firstReminder, lastReminder)
	c.next = now.Add(c.pause)
	return c
}
