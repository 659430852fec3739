package rpc

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/netutil"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/starling-swarm/starling/internal/fault"
)

// maxClientStreams bounds the streams of one connection: the circuits that the directory's parameters allow a
// client, and a few calls.
const maxClientStreams = 100

// ClientListener serves clients: TLS 1.3 with the node's certificate, which the client compares with its pin;
// the client has none.
type ClientListener struct {
	inner  *lobby
	server *grpc.Server
	merged *mergedListener
	shared atomic.Pointer[connQueue] // nil before Share
}

// ClientConfig configures a ClientListener.
type ClientConfig struct {
	Identity *Identity
	Logger   *slog.Logger // nil discards
	// Call takes over a connection that was made with DialCall, and must not block. If nil, these are refused.
	// The connection is limited like a stranger's until its method Admit is called.
	Call func(net.Conn)
	// Busy, if not nil, is the answer to Conn.AskBusy.
	Busy func() bool
}

// NewClientListener takes over l and starts nothing. Register services on Server before Serve.
func NewClientListener(l net.Listener, cfg ClientConfig) *ClientListener {
	protos := []string{protoGRPC}
	if cfg.Call != nil {
		protos = append(protos, protoCall)
	}
	creds := credentials.NewTLS(&tls.Config{
		MinVersion:   tls.VersionTLS13,
		Certificates: []tls.Certificate{cfg.Identity.cert},
		NextProtos:   protos,
	})
	c := new(ClientListener)
	creds = dispatcher{creds, cfg.Call, &c.shared}
	opts := append(serverOptions(clientGate(orDiscard(cfg.Logger)), streamWindow), grpc.Creds(creds),
		grpc.MaxRecvMsgSize(maxFromClient), grpc.InTapHandle(beginCall),
		grpc.ChainUnaryInterceptor(chargeResponse, tellBusy(cfg.Busy)),
		grpc.MaxConcurrentStreams(maxClientStreams), grpc.ConnectionTimeout(handshakeTimeout))
	maxWeight := lobbyWeight
	if _, limit := Descriptors(); limit > 0 {
		l = netutil.LimitListener(l, max(limit*3/4, 1)) // the rest is for files and other nodes
		maxWeight = min(maxWeight, max(limit/4, 1))
	}
	c.merged = &mergedListener{Listener: Patient(l), taken: newConnQueue(l.Addr())}
	c.inner, c.server = newLobby(c.merged, maxWeight), grpc.NewServer(opts...)
	return c
}

// Server returns the gRPC server on which client services are registered.
func (c *ClientListener) Server() *grpc.Server { return c.server }

// Addr returns the address that the listener is bound to.
func (c *ClientListener) Addr() net.Addr { return c.inner.Addr() }

// Serve accepts until ctx ends, gives open calls a moment to end, closes all connections, and returns nil.
func (c *ClientListener) Serve(ctx context.Context) error {
	var pumping sync.WaitGroup
	pumping.Go(c.merged.pump) // ends when the server closes the listener
	defer pumping.Wait()
	stopped := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(stopped)
		timer := time.AfterFunc(stopTimeout, c.server.Stop)
		defer timer.Stop()
		c.server.GracefulStop()
	})
	err := c.server.Serve(c.inner)
	if stop() { // Serve ended by itself
		c.server.Stop()
		return fault.Wrap(fault.Unavailable, "serve clients", err)
	}
	<-stopped
	return nil
}

// Close ends the listener and every connection at once.
func (c *ClientListener) Close() { c.server.Stop() }
