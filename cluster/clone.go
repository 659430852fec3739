package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/dirview"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

// Two processes with one key would vote twice and overwrite each other's addresses. The one that the directory
// lists keeps running. Any other detects it by dialing the listed address. Only a holder of the key can
// complete the TLS handshake there, so a third node cannot make a node stop.

// ErrClone is in the chain of the error of a node whose key another running node uses.
var ErrClone = errors.New("another process runs with this node's key")

const (
	cloneProbeTimeout = time.Second
	// cloneProbeInterval applies while the directory lists another address for this node.
	cloneProbeInterval = 5 * time.Second
	// cloneShownFor is how long status reports a clone that was refused.
	cloneShownFor = 24 * time.Hour
)

// cloneSighting is the last clone that called this node.
type cloneSighting struct {
	addr string
	at   time.Time
}

// listedAddr returns this node's peer address in the directory, or the configured one if it is not listed.
func (n *Node) listedAddr() string {
	if d, _ := n.view.Current(); d != nil {
		if e, ok := d.Node(n.id); ok {
			return e.PeerAddr
		}
	}
	return n.cfg.PeerAddr
}

// checkClone returns ErrClone if another process answers with this node's key at its listed address.
func (n *Node) checkClone(ctx context.Context) error {
	addr := n.listedAddr()
	conn, err := n.dialer.GRPC(n.id, func() (string, error) { return addr, nil })
	if err != nil {
		return err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, cloneProbeTimeout)
	defer cancel()
	s, err := wire.Peer{Conn: conn}.Probe(ctx, n.instance, n.cfg.PeerAddr)
	if err != nil || s.Instance == n.instance {
		return nil
	}
	return fmt.Errorf("%w: node %s (%q) is running at %s; stop it first to move it here, or join with a new "+
		"directory and a token to add a node", ErrClone, n.id.Short(), s.Name, addr)
}

// checkCloneAtStart fetches the newest available directory and calls checkClone. The node may have moved since
// this copy of it last ran.
func (n *Node) checkCloneAtStart(ctx context.Context) error {
	if d, signed := n.view.Current(); d != nil && !signed.IsFormat1() {
		asking, cancel := context.WithTimeout(ctx, cloneProbeTimeout/2)
		answers := n.peers.Ask(asking, dirview.ActiveNodes(d), wire.Peer.BriefStatus)
		cancel()
		fetching, cancel := context.WithTimeout(ctx, cloneProbeTimeout)
		n.peers.FetchNewer(fetching, answers)
		cancel()
	}
	return n.checkClone(ctx)
}

// checkMovedClone is checkClone if the directory lists another address for this node.
func (n *Node) checkMovedClone(ctx context.Context) error {
	if n.listedAddr() == n.cfg.PeerAddr {
		return nil
	}
	return n.checkClone(ctx)
}

// watchClone returns ErrClone if a clone replaced this node while it was stopped or unreachable.
func (n *Node) watchClone(ctx context.Context) error {
	for ctx.Err() == nil {
		viewed := n.view.Changes()
		if err := n.checkMovedClone(ctx); err != nil {
			return err
		}
		retry.Wait(ctx, viewed, retry.UntilNext(cloneProbeInterval))
	}
	return nil
}

// recordClone records a call from another process with this node's key.
func (n *Node) recordClone(addr string) {
	n.cfg.Logger.Warn("a clone of this node was started and refused", "addr", addr)
	n.clone.Store(&cloneSighting{addr, time.Now()})
}

// cloneProblems reports a clone that was refused recently.
func (n *Node) cloneProblems() []string {
	c := n.clone.Load()
	if c == nil || time.Since(c.at) > cloneShownFor {
		return nil
	}
	return []string{fmt.Sprintf("a clone of this node, configured for %.80q, was refused "+
		"at %s: delete its copy of node.key and the data directory", c.addr, c.at.UTC().Format(time.RFC3339))}
}
