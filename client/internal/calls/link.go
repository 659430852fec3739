package calls

import (
	"net"
	"os"
	"sync"
	"time"

	"github.com/pion/transport/v5/deadline"

	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/client/internal/callsdp"
	"github.com/starling-swarm/starling/client/internal/callstate"
	"github.com/starling-swarm/starling/internal/calling/callwire"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
)

const (
	maxUnread = 512 // packets that wait for the session
	// A path is congested if its queues add this much delay, or if it drops this share of the datagrams.
	// Random loss is below that, and is no reason to stop the video.
	congestedDelay = 150 * time.Millisecond
	congestedLoss  = 0.3
	// These are large enough that a run of bad luck at 10% loss does not look like congestion.
	lossSample   = 60 // datagrams
	lostStatuses = 5  // in a row
)

// observations holds the state that a link has observed.
type observations struct {
	heard                  time.Time
	connected, bye, closed bool
}

// A link is the tunnel to one member. It implements call.Link.
type link struct {
	id          int
	account     ident.AccountID
	local, peer *net.UDPAddr
	route       *route
	in          chan []byte
	readBy      *deadline.Deadline
	done        chan struct{}
	born        time.Time
	loan        *loan // nil unless the relay runs the tunnel

	mu     sync.Mutex
	tunnel *callwire.Tunnel // nil before the key agreement and after the end
	to     callwire.Address
	seen   observations
	stats  call.Stats

	status   callwire.Status // the peer's newest
	statusAt time.Time
	sample   callwire.Status // begins the current sample of loss
	minRTT   time.Duration
	lossy    bool
}

func (r *route) newLink(id int, account ident.AccountID, offerer bool) *link {
	l := &link{id: id, account: account, route: r, in: make(chan []byte, maxUnread), readBy: deadline.New(),
		done: make(chan struct{}), born: time.Now(),
		local: &net.UDPAddr{IP: net.ParseIP(callsdp.OffererIP).To4(), Port: callsdp.Port},
		peer:  &net.UDPAddr{IP: net.ParseIP(callsdp.AnswererIP).To4(), Port: callsdp.Port}}
	if !offerer {
		l.local, l.peer = l.peer, l.local
	}
	if r.lends.Load() {
		l.loan = &loan{state: callwire.LoanState{Link: uint32(id), Version: 1, Inviter: offerer}}
	}
	r.attach(l)
	return l
}

func (l *link) connect(t *callwire.Tunnel, to callwire.Address) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tunnel, l.to = t, to
	if l.loan != nil {
		l.loan.terms.Keys = t.Keys()
		l.amend()
	}
}

// redirect applies an address from mail, unless the tunnel itself has newer news.
func (l *link) redirect(to callwire.Address) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.seen.heard) >= callstate.ReconnectAfter {
		l.to = to
	}
}

// send seals and sends a packet. l.mu is held.
func (l *link) send(kind callwire.Kind, packet []byte) {
	conn := l.route.conn.Load()
	if l.tunnel == nil || conn == nil || l.loan != nil {
		return
	}
	for _, datagram := range l.tunnel.Seal(kind, packet) {
		l.stats.Sent++
		l.stats.BytesSent += int64(len(datagram))
		conn.Send(l.to, datagram)
	}
}

// clock returns the time for statuses.
func (l *link) clock() uint32 { return uint32(time.Since(l.born).Milliseconds()) + 1 }

func (l *link) sendStatus(flags callwire.Flags, address callwire.Address) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.loan != nil {
		l.loan.state.Flags = flags
		l.renew()
		return
	}
	if l.tunnel == nil {
		return
	}
	s := callwire.Status{Flags: flags, Address: address, Time: l.clock(), Echo: l.status.Time}
	if s.Echo != 0 {
		s.Held = uint32(time.Since(l.statusAt).Milliseconds())
	}
	s.Expected, s.Received = l.tunnel.Counts()
	l.send(callwire.KindStatus, s.Encode())
}

// receive reports whether a datagram belongs to this link.
func (l *link) receive(datagram []byte) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.tunnel == nil || l.loan != nil {
		return false
	}
	kind, packet, ok := l.tunnel.Open(datagram)
	if !ok {
		return false
	}
	l.seen.heard = time.Now()
	expected, received := l.tunnel.Counts()
	l.stats.Received, l.stats.Lost = int64(received), int64(expected)-int64(received)
	l.stats.BytesReceived += int64(len(datagram))
	switch kind {
	case callwire.KindMedia:
		notify.Offer(l.in, packet)
	case callwire.KindStatus:
		if s, ok := callwire.DecodeStatus(packet); ok && s.Time >= l.status.Time {
			l.applyStatus(s)
		}
	case callwire.KindBye:
		l.noteBye()
	}
	return true
}

func (l *link) noteBye() {
	if !l.seen.bye {
		l.seen.bye = true
		notify.Wake(l.route.wake)
	}
}

func (l *link) applyStatus(s callwire.Status) {
	l.status, l.statusAt, l.to = s, time.Now(), s.Address
	if rtt := int64(l.clock()) - int64(s.Echo) - int64(s.Held); s.Echo != 0 && rtt >= -1 {
		l.stats.RTT = time.Duration(max(rtt, 0)) * time.Millisecond
		if l.minRTT == 0 || l.stats.RTT < l.minRTT {
			l.minRTT = l.stats.RTT
		}
		l.minRTT += time.Millisecond // so that it follows a move to a longer path
	}
	if expected := s.Expected - l.sample.Expected; expected >= lossSample {
		delivered := float64(s.Received-l.sample.Received) / float64(expected)
		l.lossy, l.sample = l.sample.Time != 0 && delivered < 1-congestedLoss, s
	}
}

// Congested implements call.Link.
func (l *link) Congested() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	// A status that is stuck in a queue makes the peer hold the one before it.
	held := time.Duration(l.status.Held)*time.Millisecond - lostStatuses*tickEvery
	return l.lossy || l.minRTT != 0 && l.stats.RTT+max(held, 0) > l.minRTT+congestedDelay
}

// Connected implements call.Link.
func (l *link) Connected() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.seen.connected = true
	if l.seen.heard.IsZero() { // the page of a lender has heard the peer before the relay's next report
		l.seen.heard = time.Now()
	}
	notify.Wake(l.route.wake)
}

func (l *link) observe() observations {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.seen
}

func (l *link) report() (callwire.Flags, call.Stats) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.status.Flags, l.stats
}

// destination returns the peer's address, once the key agreement is complete.
func (l *link) destination() (callwire.Address, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.to, l.tunnel != nil
}

func (l *link) hasTunnel() bool {
	_, ok := l.destination()
	return ok
}

// hangup ends the tunnel. The goodbye is repeated against loss.
func (l *link) hangup(goodbye bool) {
	l.mu.Lock()
	switch {
	case l.loan != nil:
		l.loan.state.Ending, l.loan.terms = callwire.EndSilently, callwire.Terms{}
		if goodbye {
			l.loan.state.Ending = callwire.EndWithBye
		}
		l.renew()
	case goodbye:
		for range 3 {
			l.send(callwire.KindBye, nil)
		}
	}
	l.tunnel = nil
	l.mu.Unlock()
	l.route.detach(l)
	_ = l.Close()
}

// Close implements call.Link.
func (l *link) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.seen.closed {
		l.seen.closed = true
		close(l.done)
		notify.Wake(l.route.wake)
	}
	return nil
}

// ReadFrom implements call.Link.
func (l *link) ReadFrom(b []byte) (int, net.Addr, error) {
	select {
	case packet := <-l.in:
		return copy(b, packet), l.peer, nil
	case <-l.done:
		return 0, nil, net.ErrClosed
	case <-l.readBy.Done():
		return 0, nil, os.ErrDeadlineExceeded
	}
}

// WriteTo implements call.Link. It never blocks.
func (l *link) WriteTo(b []byte, _ net.Addr) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.seen.closed {
		return 0, net.ErrClosed
	}
	l.send(callwire.KindMedia, b)
	return len(b), nil
}

func (l *link) ID() int                          { return l.id }
func (l *link) Account() ident.AccountID         { return l.account }
func (l *link) LocalAddr() net.Addr              { return l.local }
func (l *link) RemoteAddr() net.Addr             { return l.peer }
func (l *link) SetDeadline(t time.Time) error    { return l.SetReadDeadline(t) }
func (l *link) SetWriteDeadline(time.Time) error { return nil }

func (l *link) SetReadDeadline(t time.Time) error {
	l.readBy.Set(t)
	return nil
}
