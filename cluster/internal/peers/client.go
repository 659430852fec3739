// Package peers holds a node's connections to the other nodes, and asks them for their status and their
// directory.
package peers

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"

	"github.com/starling-swarm/starling/cluster/internal/dirview"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/transport/rpc"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

// Config configures a Client.
type Config struct {
	Self   ident.NodeID
	Dialer *rpc.PeerDialer
	Addr   func(ident.NodeID) (string, error) // returns a node's current peer address
	View   *dirview.View
	Cache  *Cache // updated from every status answer
	Logger *slog.Logger

	Neighbours func() []ident.NodeID // returns the nodes that gossip sees
}

// Client calls other nodes, over one connection for each, and another for bulk data. It is safe for concurrent use.
type Client struct {
	cfg    Config
	asking singleflight.Group // see SharedStatus

	mu     sync.Mutex
	conns  map[link]*grpc.ClientConn
	closed bool
}

// link identifies a connection.
type link struct {
	node ident.NodeID
	bulk bool
}

// New returns a Client without connections.
func New(cfg Config) *Client {
	return &Client{cfg: cfg, conns: make(map[link]*grpc.ClientConn)}
}

// Conn returns the shared connection to a node. The caller must not close it.
func (c *Client) Conn(id ident.NodeID) (*grpc.ClientConn, error) { return c.conn(link{node: id}) }

func (c *Client) conn(l link) (*grpc.ClientConn, error) {
	id := l.node
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, fault.New(fault.Unavailable, "dial node "+id.Short(), "this node is stopping")
	}
	if conn, ok := c.conns[l]; ok {
		return conn, nil
	}
	conn, err := c.cfg.Dialer.GRPC(id, func() (string, error) { return c.cfg.Addr(id) })
	if err != nil {
		return nil, err
	}
	c.conns[l] = conn
	return conn, nil
}

// DialRaft opens a Raft connection to a node.
func (c *Client) DialRaft(ctx context.Context, id ident.NodeID) (net.Conn, error) {
	addr, err := c.cfg.Addr(id)
	if err != nil {
		return nil, err
	}
	return c.cfg.Dialer.Raft(ctx, addr, id)
}

// Retain closes the connections to nodes that are no longer members.
func (c *Client) Retain(member func(ident.NodeID) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for l, conn := range c.conns {
		if !member(l.node) {
			delete(c.conns, l)
			go conn.Close() // Close waits for the connection's callbacks
		}
	}
}

// Close closes all connections.
func (c *Client) Close() {
	c.mu.Lock()
	conns := c.conns
	c.conns, c.closed = nil, true
	c.mu.Unlock()
	for _, conn := range conns {
		_ = conn.Close()
	}
}

// Warm connects to every node of the directory, so that the first request need not wait for a handshake.
func (c *Client) Warm(d *directory.Directory) {
	for i := range d.Nodes {
		if id := d.Nodes[i].ID; id != c.cfg.Self && d.Nodes[i].State != directory.Removed {
			if conn, err := c.Conn(id); err == nil {
				conn.Connect()
			}
		}
	}
}

// AwaitNew waits at most Timeout for connections to the nodes that have never answered. A node is admitted before it
// runs, so the first attempts to connect fail, and calls fail at once until the next attempt.
func (c *Client) AwaitNew(ctx context.Context, nodes []ident.NodeID) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	for _, id := range nodes {
		if id == c.cfg.Self || c.cfg.Cache.has(id) {
			continue
		}
		if conn, err := c.Conn(id); err == nil {
			conn.WaitForStateChange(ctx, connectivity.TransientFailure)
		}
	}
}

// Connected reports whether the connection to a node is up. It ends at once with the node's process, and after 15 s
// of silence, so a connected node that misses Timeout is slow or has only just vanished.
func (c *Client) Connected(id ident.NodeID) bool {
	conn, err := c.Conn(id)
	return err == nil && conn.GetState() == connectivity.Ready
}

// Reconnect is Connected, and also starts to connect if no call has done so.
func (c *Client) Reconnect(id ident.NodeID) bool {
	if conn, err := c.Conn(id); err == nil && conn.GetState() == connectivity.Idle {
		conn.Connect()
	}
	return c.Connected(id)
}

// Meet asks a node that has never answered for its status, so that the cache has its name. It tries for up to patience.
func (c *Client) Meet(ctx context.Context, id ident.NodeID, patience time.Duration) {
	if id == c.cfg.Self || c.cfg.Cache.has(id) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for len(c.Ask(ctx, []ident.NodeID{id}, wire.Peer.BriefStatus)) == 0 {
		if retry.Sleep(ctx, 200*time.Millisecond) != nil {
			return
		}
	}
}

// Peer returns a client of a node's peer service.
func (c *Client) Peer(id ident.NodeID) (wire.Peer, error) {
	conn, err := c.Conn(id)
	return wire.Peer{Conn: conn}, err
}

// BulkPeer is Peer on a connection of its own, so that small calls do not queue behind a large transfer.
func (c *Client) BulkPeer(id ident.NodeID) (wire.Peer, error) {
	conn, err := c.conn(link{node: id, bulk: true})
	return wire.Peer{Conn: conn}, err
}
