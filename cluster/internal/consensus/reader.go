package consensus

import (
	"net"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// peerReader reads the calls of one peer. Raft's messages name their sender, but only the connection
// authenticates it. With a reader for each peer, no node can impersonate the leader.
type peerReader struct {
	*raft.NetworkTransport
	prefix string // of the server IDs that the peer may use
	in     chan net.Conn
}

func newPeerReader(s *stream, peer ident.NodeID, logger hclog.Logger) *peerReader {
	c := &peerReader{prefix: peer.String() + ".", in: make(chan net.Conn)}
	c.NetworkTransport = newNetworkTransport(&accepting{stream: s, in: c.in, closed: make(chan struct{})},
		logger)
	return c
}

// checkSender rejects a call in the name of another node.
func (c *peerReader) checkSender(call any) error {
	m, ok := call.(raft.WithRPCHeader)
	if !ok {
		return nil
	}
	h := m.GetRPCHeader()
	if id := string(h.ID); !strings.HasPrefix(id, c.prefix) || string(h.Addr) != id {
		return fault.New(fault.Denied, "read raft message", "node %s calls itself %.80q at %.80q",
			c.prefix[:8], h.ID, h.Addr)
	}
	return nil
}

// accepting is a stream that accepts the connections of one peer.
type accepting struct {
	*stream
	in     chan net.Conn
	once   sync.Once
	closed chan struct{}
}

func (a *accepting) Accept() (net.Conn, error) {
	select {
	case c := <-a.in:
		return c, nil
	case <-a.closed:
		return nil, net.ErrClosed
	}
}

func (a *accepting) Close() error {
	a.once.Do(func() { close(a.closed) })
	return nil
}

// dialing is a stream that only dials.
type dialing struct{ s *stream }

func (d dialing) Accept() (net.Conn, error) {
	<-d.s.ctx.Done()
	return nil, net.ErrClosed
}

func (d dialing) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	c, err := d.s.Dial(to, timeout)
	if err != nil {
		return nil, err
	}
	return &progressConn{Conn: c}, nil
}

func (d dialing) Addr() net.Addr { return d.s.Addr() }
func (d dialing) Close() error   { return d.s.Close() }
