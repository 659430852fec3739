package bench

import (
	"context"
	"net"
	"sync/atomic"

	"github.com/starling-swarm/starling/client"
)

// traffic counts the bytes between a client and the nodes that it dials.
type traffic struct{ sent, received atomic.Int64 }

// watch counts the traffic of cfg's client.
func (t *traffic) watch(cfg client.Config) client.Config {
	cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
		if err != nil {
			return nil, err
		}
		return &counted{c, t}, nil
	}
	return cfg
}

type counted struct {
	net.Conn
	all *traffic
}

func (c *counted) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.all.received.Add(int64(n))
	return n, err
}

func (c *counted) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	c.all.sent.Add(int64(n))
	return n, err
}
