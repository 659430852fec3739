// Package memnet is an in-memory network of hosts, streams and packets, with methods that inject faults.
// Tests run whole clusters on it, mostly in a testing/synctest bubble, where delays and timeouts pass in fake
// time.
//
//	n := memnet.New(1)
//	a, b := n.Host("a"), n.Host("b")
//	l, err := b.Listen("tcp", ":7000")
//	c, err := a.DialContext(ctx, "tcp", "b:7000")
//	n.Shape(memnet.Quality{Delay: 20 * time.Millisecond, Loss: 0.01})
//	n.Partition("b") // b on one side, all other hosts on the other
//	n.Heal()
//
// Streams behave like TCP. Data sent across a partition arrives after Heal unless a side has closed, and a
// dial across one blocks. A lost segment costs a retransmission delay, and loss limits a stream's rate; a
// lost packet is dropped. UseSlowStart adds TCP's congestion window. Writes block when the peer's buffer is full.
// Addresses are *net.TCPAddr and *net.UDPAddr, and a dialed host may be given by name or IP.
//
// The package keeps no goroutines and blocks only on channels and timers, as a bubble requires; a Network
// belongs to the bubble that created it. Each direction between two hosts has its own seeded random source,
// so other traffic does not affect it. The order in which concurrent goroutines reach the network is not
// deterministic.
package memnet

import (
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"time"
)

const (
	// retransmit is the delay that a lost segment adds to a stream. A lost dial is delayed by redial.
	retransmit = 200 * time.Millisecond
	redial     = time.Second
	maxRedial  = 8 * time.Second

	// maxHosts is how many hosts have an address: each has a /16 network of its own, 10.N.0.1.
	maxHosts = 255

	// firstPort is the first ephemeral port.
	firstPort = 40_000
)

// Quality holds the delay, loss and rate of a network. The zero value is a perfect network.
type Quality struct {
	Delay  time.Duration // one way
	Jitter time.Duration // upper bound of an added random delay; may reorder packets
	Loss   float64       // share of packets and segments lost, 0 to 1
	// Rate limits a host's line, in bytes a second in each direction; 0: unlimited. All streams and packets
	// of the host share the line and queue for it.
	Rate int
	// Queue is the delay from which the line's buffer drops packets; 0: never. TCP then backs off, so each stream keeps
	// only a few packets in the buffer, and its writer blocks.
	Queue time.Duration
}

// Network is a set of hosts. Its methods may be called at any time from any goroutine.
type Network struct {
	seed uint64

	mu      sync.Mutex
	hosts   map[string]*Host // by name and by IP
	count   int
	links   map[[2]*Host]*link
	usual   Quality
	special map[*Host]Quality
	islands []map[*Host]bool
	oneWay  map[[2]*Host]bool
	streams map[*conn]struct{} // the dialed ends
	changed chan struct{}      // closed and replaced when a cut begins or ends

	slowStart bool
}

// New returns a network without hosts. seed determines its random loss and jitter.
func New(seed uint64) *Network {
	return &Network{
		seed: seed, hosts: make(map[string]*Host), links: make(map[[2]*Host]*link),
		special: make(map[*Host]Quality), oneWay: make(map[[2]*Host]bool), streams: make(map[*conn]struct{}),
		changed: make(chan struct{}),
	}
}

// Host returns the host with the given name, creating it if necessary.
func (n *Network) Host(name string) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.hostLocked(name)
}

func (n *Network) hostLocked(name string) *Host {
	if h := n.hosts[name]; h != nil {
		return h
	}
	if n.count++; n.count > maxHosts {
		panic(fmt.Sprintf("memnet: more than %d hosts", maxHosts))
	}
	h := &Host{
		net: n, name: name,
		listeners: make(map[int]*listener), packets: make(map[int]*packetConn), next: firstPort,
	}
	ip := netip.AddrFrom4([4]byte{10, byte(n.count), 0, 1})
	if own, err := netip.ParseAddr(name); err == nil && own.IsLoopback() {
		ip = own // for nodes that were configured on a real machine
	}
	h.ip.Store(&ip)
	n.hosts[name], n.hosts[ip.String()] = h, h
	return h
}

// Shape sets the quality of the traffic to and from the named hosts, or the default quality if none is named.
// Data in flight keeps the quality that it was sent with.
func (n *Network) Shape(q Quality, hosts ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(hosts) == 0 {
		n.usual = q
	}
	for _, name := range hosts {
		n.special[n.hostLocked(name)] = q
	}
}

// Unshape gives a host the default quality again.
func (n *Network) Unshape(host string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.special, n.hostLocked(host))
}

// Partition cuts the named hosts off from all others, including hosts created later. It adds to earlier cuts.
// heal ends only this partition.
func (n *Network) Partition(hosts ...string) (heal func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	island := make(map[*Host]bool)
	for _, name := range hosts {
		island[n.hostLocked(name)] = true
	}
	n.islands = append(n.islands, island)
	n.refreshLocked()
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		clear(island)
		n.refreshLocked()
	}
}

// Cut blocks the traffic in one direction, from host from to host to.
func (n *Network) Cut(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.oneWay[[2]*Host{n.hostLocked(from), n.hostLocked(to)}] = true
	n.refreshLocked()
}

// Heal ends all partitions and cuts.
func (n *Network) Heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.islands = nil
	clear(n.oneWay)
	n.refreshLocked()
}

// Reset breaks the open streams between two hosts: both ends get ECONNRESET at once. New ones may be dialed.
func (n *Network) Reset(a, b string) {
	n.mu.Lock()
	x, y := n.hostLocked(a), n.hostLocked(b)
	var broken []*conn
	for c := range n.streams {
		if c.host == x && c.peer.host == y || c.host == y && c.peer.host == x {
			broken = append(broken, c)
		}
	}
	n.mu.Unlock()
	for _, c := range broken {
		c.in.reset()
		c.out.reset()
	}
}

// Move gives a host its next address. The streams that it dialed stop delivering, and neither end is notified.
func (n *Network) Move(name string) {
	n.mu.Lock()
	h := n.hostLocked(name)
	ip := h.addr().Next()
	h.ip.Store(&ip)
	n.hosts[ip.String()] = h
	var pipes []*pipe
	for c := range n.streams {
		if c.host == h {
			pipes = append(pipes, c.in, c.out)
		}
	}
	n.mu.Unlock()
	nowhere := &link{net: n, ends: [2]*Host{h, h}, cut: true, since: time.Now()}
	for _, p := range pipes {
		p.mu.Lock()
		p.link, p.back = nowhere, nowhere
		p.mu.Unlock()
	}
}

// refreshLocked updates the links to match the current cuts.
func (n *Network) refreshLocked() {
	now := time.Now()
	for ends, l := range n.links {
		if cut := n.isCutLocked(ends); cut != l.cut {
			l.cut, l.since = cut, now
		}
	}
	close(n.changed)
	n.changed = make(chan struct{})
}

func (n *Network) isCutLocked(ends [2]*Host) bool {
	for _, island := range n.islands {
		if island[ends[0]] != island[ends[1]] {
			return true
		}
	}
	return n.oneWay[ends]
}

// link is one direction between two hosts. Its fields are guarded by Network.mu.
type link struct {
	net   *Network
	ends  [2]*Host
	cut   bool
	since time.Time // when cut last changed
	rng   *rand.Rand
}

func (n *Network) link(from, to *Host) *link {
	n.mu.Lock()
	defer n.mu.Unlock()
	ends := [2]*Host{from, to}
	l := n.links[ends]
	if l == nil {
		h := fnv.New64a()
		fmt.Fprintf(h, "%q to %q", from.name, to.name)
		rng := rand.New(rand.NewPCG(n.seed, h.Sum64()))
		l = &link{net: n, ends: ends, cut: n.isCutLocked(ends), since: time.Now(), rng: rng}
		n.links[ends] = l
	}
	return l
}

// draw returns the delay of the next size bytes and whether they are lost. A host's link to itself is perfect.
func (l *link) draw(size int) (delay time.Duration, lost bool) {
	l.net.mu.Lock()
	defer l.net.mu.Unlock()
	if l.ends[0] == l.ends[1] {
		return 0, false
	}
	q := l.qualityLocked()
	delay = q.Delay + l.transmitLocked(size)
	if q.Jitter > 0 {
		delay += time.Duration(l.rng.Int64N(int64(q.Jitter)))
	}
	return delay, q.Loss > 0 && l.rng.Float64() < q.Loss
}

func (l *link) qualityLocked() Quality {
	q := l.net.usual
	for _, h := range l.ends {
		if own, ok := l.net.special[h]; ok {
			q = own
		}
	}
	return q
}

// isCut reports whether the link is cut, and returns a channel that is closed when that may have changed.
func (l *link) isCut() (bool, <-chan struct{}) {
	l.net.mu.Lock()
	defer l.net.mu.Unlock()
	return l.cut, l.net.changed
}

// arrived reports whether data that is due at the given time has arrived. A cut that began earlier holds it
// back. If it has not arrived, wait is the remaining time; 0 means until changed is closed.
func (l *link) arrived(due time.Time) (ok bool, wait time.Duration, changed <-chan struct{}) {
	l.net.mu.Lock()
	defer l.net.mu.Unlock()
	if l.cut && !due.Before(l.since) {
		return false, 0, l.net.changed
	}
	wait = time.Until(due)
	return wait <= 0, wait, l.net.changed
}

// opError wraps err in a *net.OpError, as package net does.
func opError(op, network string, from, to net.Addr, err error) error {
	return &net.OpError{Op: op, Net: network, Source: from, Addr: to, Err: err}
}
