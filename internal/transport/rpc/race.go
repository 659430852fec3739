package rpc

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/transport/machinenet"
	"github.com/starling-swarm/starling/internal/transport/proxy"
)

// tunnelAfter is the head start of a node's client port over its web endpoint, which takes three more round trips.
const tunnelAfter = 300 * time.Millisecond

// clientDial returns the function that opens a connection to any Dialable address. dial may lead through a proxy,
// so it must limit the time of a direct connection itself. A nil dial is the plain network.
func clientDial(dial DialFunc) DialFunc {
	if dial != nil {
		return withTunnels(dial)
	}
	return withTunnels(func(ctx context.Context, network, addr string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, proxy.DirectTimeout)
		defer cancel()
		return machinenet.DialContext(ctx, network, addr)
	})
}

// race dials a node's client addresses and returns the first connection that passes the pin. It dials those of the
// form host:port at once, and web endpoints when these have failed or after tunnelAfter.
func race(ctx context.Context, dial DialFunc, addrs []string, cfg *tls.Config) (net.Conn, error) {
	if addrs = Dialable(addrs); len(addrs) == 0 {
		return nil, fault.New(fault.Unavailable, "dial node", "it has no address that this program can use")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		conn net.Conn
		err  error
	}
	results := make(chan result, len(addrs))
	started := 0
	startUpTo := func(n int) {
		for ; started < n; started++ {
			addr := addrs[started]
			go func() {
				conn, err := dialPinned(ctx, dial, addr, cfg, proxy.Timeout)
				results <- result{conn, err}
			}()
		}
	}
	startUpTo(len(directory.DirectAddrs(addrs)))
	headStart := time.NewTimer(tunnelAfter)
	defer headStart.Stop()
	var errs []error
	for len(errs) < len(addrs) {
		if len(errs) == started {
			startUpTo(len(addrs))
		}
		select {
		case <-headStart.C:
			startUpTo(len(addrs))
		case r := <-results:
			if r.err != nil {
				errs = append(errs, r.err)
				continue
			}
			go func() { // close the other connections
				for range started - len(errs) - 1 {
					if r := <-results; r.conn != nil {
						_ = r.conn.Close()
					}
				}
			}()
			return r.conn, nil
		}
	}
	return nil, errors.Join(errs...)
}
