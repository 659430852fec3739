package calls

import (
	"context"
	"net"
	"regexp"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/internal/calling/browsercall"
	"github.com/starling-swarm/starling/internal/calling/callrelay"
	"github.com/starling-swarm/starling/internal/calling/callwire"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/notify"
)

// A loan is the state of a link whose tunnel the relay runs, because the page of the web app can reach nothing but a
// TURN server. Only the relay seals, and no media passes through the client. link.mu guards it.
type loan struct {
	state callwire.LoanState
	terms callwire.Terms

	holder   *callrelay.Conn
	report   callwire.Report // the holder's newest
	reported notify.Broadcast
	earlier  call.Stats // the counts of the holders before it

	loginAt *callrelay.Conn // the holder whose URLs came with the page's login
}

var _ browsercall.Host = (*link)(nil)

// renew sends the loan to the current relay. l.mu is held.
func (l *link) renew() {
	o, conn := l.loan, l.route.conn.Load()
	if conn == nil {
		return
	}
	if conn != o.holder {
		o.holder, o.report, o.earlier = conn, callwire.Report{}, l.stats
		o.state.Lease = o.state.Lease.Next()
	}
	o.state.Clock, o.state.To = l.clock(), l.to
	out := callwire.Loan{LoanState: o.state}
	if o.report.Version != o.state.Version && o.state.Ending == 0 {
		out.Terms = &o.terms
	}
	conn.Lend(out)
}

// amend sends terms that have changed. l.mu is held.
func (l *link) amend() {
	l.loan.state.Version++
	l.renew()
}

// applyReport takes the place of receive for a lent tunnel.
func (l *link) applyReport(from *callrelay.Conn, r callwire.Report) {
	l.mu.Lock()
	defer l.mu.Unlock()
	o := l.loan
	if from != o.holder || r.Clock < o.report.Clock {
		return
	}
	o.report = r
	o.state.Lease, o.state.Opened = o.state.Lease.Extend(r.Sealed), max(o.state.Opened, r.Opened)
	l.stats.Sent, l.stats.Received = o.earlier.Sent+int64(r.Sent), o.earlier.Received+int64(r.Received)
	l.stats.Lost = o.earlier.Lost + int64(r.Expected) - int64(r.Received)
	l.stats.BytesSent = o.earlier.BytesSent + int64(r.BytesSent)
	l.stats.BytesReceived = o.earlier.BytesReceived + int64(r.BytesReceived)
	if r.PeerSilence != callwire.Never {
		l.seen.heard = time.Now().Add(-milliseconds(r.PeerSilence))
	}
	if r.Status.Time > l.status.Time {
		l.applyStatus(r.Status)
	}
	if r.Bye {
		l.noteBye()
	}
	o.reported.Fire()
}

func milliseconds(n uint32) time.Duration { return time.Duration(n) * time.Millisecond }

// excuse discounts a time in which this process did not run, and so asked for no report.
func (l *link) excuse(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.seen.heard.IsZero() {
		l.seen.heard = l.seen.heard.Add(min(d, time.Since(l.seen.heard)))
	}
}

// Configure implements browsercall.Host.
func (l *link) Configure(ctx context.Context, setup callwire.BridgeSetup) ([]string, error) {
	l.mu.Lock()
	o := l.loan
	newLogin := setup.Login != o.terms.Bridge.Login
	o.terms.Bridge = setup
	l.amend()
	l.mu.Unlock()
	for {
		reported := o.reported.Watch()
		l.mu.Lock()
		holder, report, confirmed := o.holder, o.report, o.report.Version == o.state.Version
		if confirmed && newLogin {
			o.loginAt = holder
		}
		l.mu.Unlock()
		if confirmed {
			return turnURLs(l.route.e.core.Net.Directory(), holder, report.Streams), nil
		}
		select {
		case <-reported:
		case <-l.done:
			return nil, net.ErrClosed
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// plainHostPort matches the addresses that a browser accepts. A single other one would make it reject all.
var plainHostPort = regexp.MustCompile(`^([\w.-]+|\[[\da-fA-F:.]+\]):\d{1,5}$`)

// turnURLs returns the ways in which a page can reach a relay. streams is Report.Streams.
func turnURLs(d *directory.Directory, relay *callrelay.Conn, streams bool) (urls []string) {
	node, listed := d.Node(relay.Node())
	if !listed {
		return nil
	}
	// Some WebKit builds reject a query, so default transports are left out: UDP for turn, and TCP for turns.
	add := func(scheme, hostPort, query string) {
		if plainHostPort.MatchString(hostPort) {
			urls = append(urls, scheme+":"+hostPort+query)
		}
	}
	for _, addr := range directory.DirectAddrs(node.ClientAddrs) {
		add("turn", addr, "")
	}
	if !streams {
		return urls
	}
	for _, addr := range directory.WebAddrs(node.ClientAddrs) {
		scheme, query := "turns", ""
		if socket, _ := directory.WebSocketURL(addr); strings.HasPrefix(socket, "ws:") {
			scheme, query = "turn", "?transport=tcp"
		}
		add(scheme, directory.WebHostPort(addr), query)
	}
	return urls
}

// BridgeState implements browsercall.Host.
func (l *link) BridgeState() browsercall.BridgeState {
	l.mu.Lock()
	defer l.mu.Unlock()
	o := l.loan
	state := browsercall.BridgeState{At: l.born.Add(milliseconds(o.report.Clock)), Transport: o.report.Transport,
		Moved: o.loginAt != nil && o.loginAt != o.holder}
	if o.report.Version != 0 && o.report.BrowserSilence != callwire.Never {
		state.Heard = state.At.Add(-milliseconds(o.report.BrowserSilence))
	}
	return state
}

// Unreachable implements browsercall.Host.
func (l *link) Unreachable() {
	l.mu.Lock()
	holder, streams := l.loan.holder, l.loan.report.Streams
	l.mu.Unlock()
	if holder != nil && !streams {
		l.route.shun(holder.Node())
	}
}
