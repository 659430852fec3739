// Package ports reserves loopback ports for clusters that run on one machine.
package ports

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"

	"github.com/starling-swarm/starling/internal/fault"
)

// Ports of embedded clusters lie from lowestPort on. Nobody listens on those of a node that crashed, or has
// yet to start, and still no other cluster of this machine must have them. So for every guarded ports of
// which a cluster has one, its process listens on a port from lowestGuard on.
const (
	lowestGuard = 10_000
	lowestPort  = 12_000
	guarded     = 32
)

// guards are the listeners of this process, by the first port of what they guard.
var guards = struct {
	sync.Mutex
	of map[int][]net.Listener
}{of: map[int][]net.Listener{}}

// Take returns the first of n consecutive ports that are free on loopback for TCP and UDP. They lie
// below the ports that the system gives to outgoing connections: from there a peer that keeps dialling a
// crashed node could take the node's port, or even connect to itself. No other cluster gets them until
// Return, or until the process ends.
func Take(n int) (int, error) {
	top := ephemeralFirst()
	if top < lowestPort+n {
		top = 65_536
	}
	for range 200 {
		base := lowestPort + rand.IntN(top-lowestPort-n)
		held, ok := guard(base, n)
		for p := base; p < base+n && ok; p++ {
			ok = portFree(p)
		}
		if ok {
			guards.Lock()
			defer guards.Unlock()
			guards.of[base] = held
			return base, nil
		}
		release(held)
	}
	return 0, fault.New(fault.Unavailable, "pick ports", "no %d consecutive free ports between %d and %d", n,
		lowestPort, top)
}

// guard listens for all ports from base on; false: another cluster has one of them, or one close by.
func guard(base, n int) (held []net.Listener, ok bool) {
	for i := (base - lowestPort) / guarded; i <= (base+n-1-lowestPort)/guarded; i++ {
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", lowestGuard+i))
		if err != nil {
			return held, false
		}
		held = append(held, l)
	}
	return held, true
}

func release(held []net.Listener) {
	for _, l := range held {
		_ = l.Close()
	}
}

// Return ends the reservation of the ports that Take returned as base.
func Return(base int) {
	guards.Lock()
	defer guards.Unlock()
	release(guards.of[base])
	delete(guards.of, base)
}

func portFree(p int) bool {
	addr := fmt.Sprintf("127.0.0.1:%d", p)
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return false
	}
	_ = l.Close()
	u, err := net.ListenPacket("udp", addr)
	if err != nil {
		return false
	}
	_ = u.Close()
	return true
}

// ephemeralFirst returns the first port that Linux gives to outgoing connections, or its default elsewhere.
func ephemeralFirst() int {
	body, err := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range")
	if err == nil {
		if f := strings.Fields(string(body)); len(f) == 2 {
			if n, err := strconv.Atoi(f[0]); err == nil {
				return n
			}
		}
	}
	return 32_768
}
