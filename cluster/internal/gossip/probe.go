package gossip

import (
	"context"
	"net"
	"time"

	"github.com/starling-swarm/starling/internal/transport/netfault"
)

// The reply to a probe is no larger than the request, so it cannot be used for amplification.
const (
	probeQuestion = "starling/v1/gossip-probe?"
	probeAnswer   = "starling/v1/gossip-probe!"
	probeInterval = 150 * time.Millisecond
)

// AnswersUDP reports whether a node's gossip answers UDP at addr before ctx ends. It asks from a new port,
// which a stateful firewall does not take for a reply to the node's own gossip.
func AnswersUDP(ctx context.Context, sw *netfault.Switch, addr string) bool {
	to, err := resolve(ctx, sw, addr)
	if err != nil {
		return false
	}
	conn, err := sw.Under().ListenPacket("udp", ":0")
	if err != nil {
		return false
	}
	defer conn.Close()
	for buf := make([]byte, len(probeAnswer)+1); ctx.Err() == nil; {
		for _, a := range to { // this machine may lack one of the address families
			peer := net.UDPAddrFromAddrPort(a)
			if !sw.DropPacket(peer) {
				_, _ = conn.WriteTo([]byte(probeQuestion), peer) // an error is a lost packet
			}
		}
		next := time.Now().Add(probeInterval)
		_ = conn.SetReadDeadline(next)
		if n, _, err := conn.ReadFrom(buf); err == nil && string(buf[:n]) == probeAnswer {
			return true
		}
		time.Sleep(time.Until(next))
	}
	return false
}
