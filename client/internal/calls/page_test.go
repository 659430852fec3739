package calls_test

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/client/internal/rtc"
	"github.com/starling-swarm/starling/internal/calling/browsercall"
	"github.com/starling-swarm/starling/internal/calling/callwire"
	"github.com/starling-swarm/starling/internal/calling/turnbridge/turntest"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/retry"
)

// A browser is the media of a phone in fake time: the client's own WebRTC, on a TURN client.
type browser struct {
	*rtc.Endpoint
	host     *memnet.Host
	hosts    map[string]string // by the name of their web endpoint
	delay    time.Duration     // of each step
	restarts atomic.Int32
	moved    notify.Broadcast // its sockets have lost their address
}

func (*browser) Lends() bool { return true }

func (b *browser) Open(link call.Link) (_ call.Session, err error) {
	p := &page{Link: link, browser: b, in: make(chan []byte, 512)}
	p.ctx, p.stop = context.WithCancel(context.Background())
	if p.session, err = browsercall.Open(link, p, true); err != nil {
		return nil, err
	}
	p.media, err = b.Endpoint.Open(p)
	return pageSession{p.session, p}, err
}

type pageSession struct {
	*browsercall.Session
	page *page
}

func (s pageSession) Close() error {
	defer s.page.sockets.Wait()
	return errors.Join(s.Session.Close(), s.page.Close(), s.page.media.Close())
}

// A page is one peer connection. It is also the call.Link of that connection's WebRTC. It cannot restart ICE, but
// stays connected while it receives; the tests in test/browser cover real restarts.
type page struct {
	call.Link
	browser *browser
	session *browsercall.Session
	media   call.Session
	own     string // its description
	in      chan []byte
	ctx     context.Context
	stop    func()

	socket  atomic.Pointer[turntest.Client] // the first of the current login that has an allocation
	release func()                          // closes the sockets of that login
	sockets sync.WaitGroup
}

func (p *page) Run(ctx context.Context, step browsercall.Step) (_ string, err error) {
	if err := retry.Sleep(ctx, p.browser.delay); err != nil {
		return "", err
	}
	switch step.Name {
	case "accept":
		return "", p.media.Accept(ctx, step.SDP)
	case "offer":
		p.own, err = p.media.Offer(ctx)
	case "answer":
		p.own, err = p.media.Answer(ctx, step.SDP)
	case "restart":
		p.browser.restarts.Add(1)
		p.release()
	}
	login, release := context.WithCancel(p.ctx)
	p.release = release
	p.socket.Store(nil)
	for _, url := range step.TURN.URLs {
		p.sockets.Go(func() { p.gather(login, url, step.TURN) })
	}
	p.sockets.Go(func() {
		if retry.Sleep(login, 5*time.Second) == nil && p.socket.Load() == nil {
			p.session.Unreachable()
		}
	})
	return p.own, err
}

func (p *page) gather(ctx context.Context, url string, access browsercall.Access) {
	scheme, addr, _ := strings.Cut(url, ":") // as in some WebKit builds, a URL with a query fails
	network := "udp"
	if scheme == "turns" {
		network = "tcp"
	}
	if name, port, _ := net.SplitHostPort(addr); network == "tcp" {
		addr = net.JoinHostPort(p.browser.hosts[name], port)
	}
	conn, err := p.browser.host.DialContext(ctx, network, addr)
	if err != nil {
		return
	}
	raw := conn
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()
	if network == "tcp" {
		secure := tls.Client(conn, &tls.Config{ServerName: "web.test", InsecureSkipVerify: true})
		if secure.HandshakeContext(ctx) != nil {
			return
		}
		conn = secure
	}
	socket := turntest.New(conn, network == "tcp", callwire.Credentials{User: access.Username, Password: access.Credential})
	defer socket.Close()
	if socket.Allocate() != nil || ctx.Err() != nil || !p.socket.CompareAndSwap(nil, socket) {
		return
	}
	for moved := p.browser.moved.Watch(); ; {
		select {
		case packet := <-socket.Received:
			notify.Offer(p.in, packet)
		case <-moved:
			p.socket.Store(nil)
			return
		case <-ctx.Done():
			return
		}
	}
}

func (*page) Quiet() bool { return false }

func (p *page) Connected() { p.session.Connected() }

func (p *page) ReadFrom(b []byte) (int, net.Addr, error) {
	select {
	case packet := <-p.in:
		return copy(b, packet), p.RemoteAddr(), nil
	case <-p.ctx.Done():
		return 0, nil, net.ErrClosed
	}
}

func (p *page) WriteTo(b []byte, _ net.Addr) (int, error) {
	if socket := p.socket.Load(); socket != nil {
		socket.Send(b)
	}
	return len(b), nil
}

func (p *page) Close() error {
	p.stop()
	return nil
}
