package callrelay

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/pion/stun/v4"

	"github.com/starling-swarm/starling/internal/calling/callwire"
	"github.com/starling-swarm/starling/internal/calling/turnbridge/turntest"
)

// A lender is the client of a phone, whose relay runs a tunnel to bob.
type lender struct {
	user
	w       *world
	loan    callwire.Loan
	reports chan callwire.Report

	bob      user
	bobsEnd  *callwire.Tunnel
	counters map[uint32]bool // that bob has seen
}

func (w *world) lender() *lender {
	l := &lender{w: w, user: w.user("phone", 0), reports: make(chan callwire.Report, 100), bob: w.user("bob", 1),
		counters: map[uint32]bool{}}
	l.OnReport(func(r callwire.Report) { l.reports <- r })
	keys := callwire.TunnelKeys{1, 64: 2}
	l.bobsEnd = callwire.Borrow(keys, false, 0)
	l.bobsEnd.Permit(callwire.Lease{}.Next())
	l.loan.LoanState = callwire.LoanState{Link: 1, Version: 1, Inviter: true, To: l.bob.Address(),
		Lease: callwire.Lease{}.Next()}
	l.loan.Terms = &callwire.Terms{Keys: keys,
		Bridge: callwire.BridgeSetup{Login: callwire.Credentials{User: "page", Password: "secret"}}}
	l.renew()
	return l
}

func (l *lender) renew() callwire.Report {
	l.Lend(l.loan)
	return <-l.reports
}

// socket returns a TURN client with the loan's login.
func (l *lender) socket(host, network string) *turntest.Client {
	addr := "relay-0:7700"
	if network == "tcp" {
		addr = "relay-0:443"
	}
	conn, err := l.w.net.Host(host).DialContext(l.w.t.Context(), network, addr)
	if err != nil {
		l.w.t.Fatal(err)
	}
	c := turntest.New(conn, network == "tcp", l.loan.Terms.Bridge.Login)
	l.w.t.Cleanup(c.Close)
	return c
}

func (l *lender) page(network string) *turntest.Client {
	l.w.t.Helper()
	c := l.socket("phone", network)
	if err := c.Allocate(); err != nil {
		l.w.t.Fatal(err)
	}
	return c
}

func (l *lender) bobSends(kind callwire.Kind, packet []byte) {
	l.bob.Send(l.Address(), l.bobsEnd.Seal(kind, packet)[0])
}

// bobGot waits for what is under way, and returns the packets that bob has received since the last call.
func (l *lender) bobGot() map[callwire.Kind][]string {
	time.Sleep(10 * linkDelay)
	got := map[callwire.Kind][]string{}
	for len(l.bob.got) > 0 {
		datagram := <-l.bob.got
		counter := binary.BigEndian.Uint32(datagram[4:])
		kind, packet, ok := l.bobsEnd.Open(datagram)
		if !ok || l.counters[counter] {
			l.w.t.Fatalf("datagram %d is not authentic, or repeats a nonce", counter)
		}
		l.counters[counter] = true
		got[kind] = append(got[kind], string(packet))
	}
	return got
}

// carries reports whether packets pass between a page and bob, in both directions.
func (l *lender) carries(page *turntest.Client) bool {
	page.Send([]byte("up"))
	up := l.bobGot()[callwire.KindMedia]
	l.bobSends(callwire.KindMedia, []byte("down"))
	time.Sleep(10 * linkDelay)
	return len(up) == 1 && up[0] == "up" && len(page.Received) == 1 && string(<-page.Received) == "down"
}

func TestPageReachesItsTunnelUntilTheLoanEnds(t *testing.T) {
	for network, want := range map[string]callwire.Transport{"udp": callwire.ByUDP, "tcp": callwire.ByStream} {
		t.Run(network, func(t *testing.T) {
			inWorld(t, Limits{}, func(t *testing.T, w *world) {
				l := w.lender()
				page := l.page(network)
				if !l.carries(page) || page.Relayed.String() != "192.0.2.1:5000" {
					t.Fatalf("the page, at %v, does not reach bob", page.Relayed)
				}
				channel := stun.RawAttribute{Type: stun.AttrChannelNumber, Value: []byte{0x40, 0, 0, 0}}
				if _, err := page.Request(stun.MethodChannelBind, channel, turntest.Peer(page.Other())); err != nil ||
					!l.carries(page) {
					t.Errorf("the page does not reach bob with a channel: %v", err)
				}
				if r := l.renew(); r.Transport != want || r.Received != 2 || len(l.got) > 0 {
					t.Errorf("got %+v and %d payloads on the leg, want transport %d and no payloads", r, len(l.got), want)
				}
				l.loan.Ending = callwire.EndWithBye
				l.Lend(l.loan)
				if got := l.bobGot(); len(got[callwire.KindBye]) != 3 || l.carries(page) {
					t.Errorf("got %v, want three goodbyes and the end of the tunnel", got)
				}
				if l.socket("phone", network).Allocate() == nil {
					t.Error("the login outlasts the loan")
				}
			})
		})
	}
}

func TestPageNeedsTheCurrentLogin(t *testing.T) {
	inWorld(t, Limits{}, func(t *testing.T, w *world) {
		l := w.lender()
		for _, login := range []callwire.Credentials{{User: "page", Password: "guess"}, {User: "other", Password: "secret"}, {}} {
			c := l.socket("stranger", "tcp")
			c.Login = login
			if err := c.Allocate(); !errors.Is(err, turntest.ErrNoAnswer) {
				t.Errorf("%+v: got %v, want no answer", login, err)
			}
			<-c.Closed // after admitWithin
			l.renew()
		}
		old, oldStream := l.page("udp"), l.page("tcp")
		l.loan.Version, l.loan.Terms.Bridge.Login.User = 2, "restarted"
		l.renew()
		<-oldStream.Closed
		if l.carries(old) || old.Allocate() == nil || !l.carries(l.page("udp")) {
			t.Error("want only the new login to work")
		}

		thief := w.user("stranger", 0)
		thief.OnReport(func(r callwire.Report) { l.reports <- r })
		thief.Lend(l.loan)
		if r := <-l.reports; r.Version != 0 {
			t.Errorf("got %+v for another client's user name, want its terms refused", r)
		}
	})
}

// The bystander is a host of the test's network.
func TestTURNServerIsNoOpenRelayAndNoAmplifier(t *testing.T) {
	inWorld(t, Limits{}, func(t *testing.T, w *world) {
		host := w.net.Host("bystander")
		bystander, err := host.ListenPacket("udp", ":9")
		if err != nil {
			t.Fatal(err)
		}
		defer bystander.Close()
		received := func() (datagrams, largest int) {
			_ = bystander.SetReadDeadline(time.Now().Add(time.Second))
			buf := make([]byte, 2000)
			for n, _, err := bystander.ReadFrom(buf); err == nil; n, _, err = bystander.ReadFrom(buf) {
				datagrams, largest = datagrams+1, max(largest, n)
			}
			return datagrams, largest
		}
		relay := &net.UDPAddr{IP: net.ParseIP(w.net.Host("relay-0").IP()), Port: 7700}
		forge := func(times int, method stun.Method, attributes ...stun.Setter) {
			m := stun.MustBuild(append([]stun.Setter{stun.TransactionID, stun.NewType(method, stun.ClassRequest)},
				attributes...)...)
			for range times {
				_, _ = bystander.WriteTo(m.Raw, relay)
				time.Sleep(time.Millisecond)
			}
		}
		forge(1, stun.MethodAllocate, turntest.UDP)
		if n, _ := received(); n > 0 {
			t.Error("a relay without loans has answered")
		}

		l := w.lender()
		page, target := l.page("udp"), netip.MustParseAddrPort(host.IP()+":9")
		channel := stun.RawAttribute{Type: stun.AttrChannelNumber, Value: []byte{0x40, 0, 0, 0}}
		for _, method := range []stun.Method{stun.MethodCreatePermission, stun.MethodChannelBind, stun.MethodConnect} {
			if _, err := page.Request(method, channel, turntest.Peer(target)); !errors.As(err, new(turntest.Refusal)) {
				t.Errorf("%v for the bystander: got %v, want a refusal", method, err)
			}
		}
		page.SendTo(target, []byte("up"))
		// The page's user forges the bystander's address, with the nonce for its own.
		stale := []stun.Setter{turntest.UDP, stun.NewUsername("page"), stun.NewRealm("call"),
			stun.Nonce(page.Nonce), stun.NewLongTermIntegrity("page", "call", "secret")}
		forge(1, stun.MethodAllocate, stale...)
		forge(1, stun.MethodBinding)
		l.bobSends(callwire.KindMedia, make([]byte, 1000))
		if n, size := received(); n != 1 || size > 52 || len(l.bobGot()[callwire.KindMedia]) > 0 {
			t.Errorf("the bystander got %d datagrams, want one challenge for it and nothing for bob", n)
		}

		forge(1000, stun.MethodAllocate, turntest.UDP)
		forge(1000, stun.MethodAllocate, stale...)
		if n, size := received(); n == 0 || n > 220 || size > 52 {
			t.Errorf("2,000 requests in 2 s caused %d challenges of %d bytes, want 1 to 220 of at most 52", n, size)
		}
		if !l.carries(page) {
			t.Error("the flood has ended the call")
		}
	})
}

func TestLimitsOfLoans(t *testing.T) {
	const rate = 400_000
	inWorld(t, Limits{Rate: rate}, func(t *testing.T, w *world) {
		l := w.lender()
		page := l.page("udp")
		for range turnAllocations - 1 {
			l.page("udp")
		}
		if err := l.socket("phone", "udp").Allocate(); err != turntest.Refusal(stun.CodeAllocQuotaReached) {
			t.Errorf("one allocation too many: got %v, want the quota", err)
		}
		for range 100 {
			page.Send(append([]byte{0x80}, make([]byte, 1199)...))
			time.Sleep(time.Millisecond)
		}
		if got := len(l.bobGot()[callwire.KindMedia]); got == 0 || got*1200 > rate/16+rate/80 {
			t.Errorf("%d packets have passed in 0.1 s, want no more than the rate allows", got)
		}
		for l.loan.Link = 2; l.loan.Link <= maxLoans+1; l.loan.Link++ {
			l.loan.Terms = &callwire.Terms{Bridge: callwire.BridgeSetup{
				Login: callwire.Credentials{User: fmt.Sprint(l.loan.Link)}}}
			if taken := l.renew().Version == 1; taken != (l.loan.Link <= maxLoans) {
				t.Errorf("loan %d: got taken %t", l.loan.Link, taken)
			}
		}
	})
}

func TestUDPIsPreferredUnlessItStaysSilent(t *testing.T) {
	for _, silent := range []bool{false, true} {
		inWorld(t, Limits{}, func(t *testing.T, w *world) {
			l := w.lender()
			stream, datagrams := l.page("tcp"), l.page("udp")
			if l.carries(stream) {
				t.Error("the stream has taken the tunnel at once")
			}
			if !silent && !l.carries(datagrams) {
				t.Error("UDP does not get the tunnel")
			}
			time.Sleep(time.Second)
			if got := l.carries(stream); got != silent {
				t.Errorf("UDP silent: %t; the stream has the tunnel: %t", silent, got)
			}
		})
	}
}

func TestRelayKeepsTheCallOfABusyClient(t *testing.T) {
	inWorld(t, Limits{}, func(t *testing.T, w *world) {
		l := w.lender()
		l.loan.Flags = callwire.Muted
		l.renew()
		page := l.page("udp")
		l.bobGot()
		l.stop() // the leg falls silent, without a goodbye
		l.bob = w.user("bob", 0)
		l.bobSends(callwire.KindStatus, callwire.Status{Address: l.bob.Address(), Time: 7}.Encode())
		for range 4 * idleAfter / statusEvery {
			page.Send([]byte("up"))
			time.Sleep(statusEvery)
		}
		statuses := l.bobGot()[callwire.KindStatus]
		if len(statuses) < int(4*idleAfter/statusEvery)-1 || !l.carries(page) {
			t.Fatalf("bob got %d statuses at his new address, want all, and the media", len(statuses))
		}
		if s, _ := callwire.DecodeStatus([]byte(statuses[5])); s.Flags != callwire.Muted || s.Echo != 7 ||
			s.Address != l.Address() {
			t.Errorf("got %+v, want the client's flags and address, and an echo", s)
		}

		time.Sleep(3 * idleAfter) // now the page is gone too
		if n := len(l.bobGot()[callwire.KindStatus]); n > int(presentFor/statusEvery)+1 || l.carries(page) ||
			w.relays[0].Stats().Allocations != 1 {
			t.Errorf("got %d more statuses and %+v, want the loan and its allocation ended", n, w.relays[0].Stats())
		}
	})
}

func TestStaleNonceIsReplaced(t *testing.T) {
	inWorld(t, Limits{}, func(t *testing.T, w *world) {
		page := w.lender().page("udp")
		page.Nonce = []byte("of another address")
		m, err := page.Request(stun.MethodRefresh)
		if err != turntest.Refusal(stun.CodeStaleNonce) {
			t.Fatalf("got %v, want error 438", err)
		}
		page.Nonce, _ = m.Get(stun.AttrNonce)
		if _, err := page.Request(stun.MethodRefresh); err != nil {
			t.Errorf("with the new nonce: %v", err)
		}
	})
}

func TestRelaySaysGoodbyeForAClosedPage(t *testing.T) {
	inWorld(t, Limits{}, func(t *testing.T, w *world) {
		l := w.lender()
		page := l.page("udp")
		l.carries(page)
		if _, err := page.Request(stun.MethodRefresh, stun.RawAttribute{Type: stun.AttrLifetime, Value: make([]byte, 4)}); err != nil {
			t.Fatal(err)
		}
		for range 5 {
			time.Sleep(closedAfter / 2)
			l.renew()
		}
		early := len(l.bobGot()[callwire.KindBye])
		time.Sleep(closedAfter + statusEvery)
		if late := len(l.bobGot()[callwire.KindBye]); early != 0 || late != 3 {
			t.Errorf("got %d goodbyes while the client ran and %d afterwards, want 0 and 3", early, late)
		}
	})
}

func TestRenewalOfAnExpiredLoanRepeatsNoNonce(t *testing.T) {
	inWorld(t, Limits{}, func(t *testing.T, w *world) {
		l := w.lender()
		time.Sleep(2 * idleAfter)
		terms := l.loan.Terms
		l.loan.Terms = nil
		if r := l.renew(); r.Version != 0 {
			t.Fatalf("got %+v, want the loan expired", r)
		}
		l.loan.Terms = terms
		l.renew()
		if !l.carries(l.page("udp")) { // it checks the counters
			t.Error("the renewed loan carries nothing")
		}
	})
}

func TestStalledProcessDoesNotBlameItsRelay(t *testing.T) {
	now := time.Now()
	l := &line{heard: now.Add(-time.Hour - greetEvery), maintained: now.Add(-time.Hour)}
	if silence, _ := l.state(); silence != 2*greetEvery {
		t.Errorf("got a silence of %v after a stall of an hour, want %v", silence, 2*greetEvery)
	}
}
