//go:build !js

package browsercall

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"golang.org/x/net/netutil"

	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/internal/calling/callwire"
	"github.com/starling-swarm/starling/internal/calling/turnbridge"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/transport/machinenet"
)

// maxConnections allows one for each interface and address family of a machine.
const maxConnections = 64

// loopback is the Host of a browser on this machine.
type loopback struct {
	link     call.Link
	listener net.Listener
	bridge   *turnbridge.Bridge
	stop     context.CancelFunc
	workers  sync.WaitGroup
}

func listen(link call.Link) (Host, error) {
	listener, err := machinenet.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		return nil, fault.Wrap(fault.Unavailable, "open local TURN server", err)
	}
	ctx, stop := context.WithCancel(context.Background())
	h := &loopback{link: link, listener: netutil.LimitListener(listener, maxConnections), stop: stop}
	server := turnbridge.NewServer(maxConnections)
	h.bridge = server.Open(link.LocalAddr().String() == turnbridge.InviterAddr.String(), h.send)
	h.workers.Go(h.read)
	h.workers.Go(func() {
		for {
			conn, err := h.listener.Accept()
			if err != nil {
				return
			}
			h.workers.Go(func() { server.ServeStream(ctx, conn) })
		}
	})
	return h, nil
}

func (h *loopback) send(packet []byte) {
	_, _ = h.link.WriteTo(packet, h.link.RemoteAddr()) // it fails only when the link is closed
}

func (h *loopback) read() {
	for buf := make([]byte, callwire.MaxPacket); ; {
		n, _, err := h.link.ReadFrom(buf)
		if err != nil {
			return
		}
		for _, reply := range h.bridge.Deliver(buf[:n]) {
			h.send(reply)
		}
	}
}

func (h *loopback) Configure(_ context.Context, setup callwire.BridgeSetup) ([]string, error) {
	h.bridge.Configure(setup) // it is the server's only bridge
	return []string{"turn:" + h.listener.Addr().String() + "?transport=tcp"}, nil
}

func (h *loopback) BridgeState() BridgeState {
	heard, transport := h.bridge.State()
	return BridgeState{At: time.Now(), Heard: heard, Transport: transport}
}

// Unreachable does nothing, because there is no other way to try.
func (h *loopback) Unreachable() {}

func (h *loopback) Close() error {
	defer h.workers.Wait()
	h.stop()
	return errors.Join(h.link.Close(), h.listener.Close())
}
