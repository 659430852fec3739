package callrelay

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/calling/callwire"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

const linkDelay = 10 * time.Millisecond

// world has two relays on a network in memory. Plain streams stand in for TLS.
type world struct {
	t      *testing.T
	net    *memnet.Network
	dir    *directory.Directory
	relays []*Relay
}

func inWorld(t *testing.T, limits Limits, test func(*testing.T, *world)) {
	testenv.Bubble(t, func(t *testing.T) {
		w := &world{t: t, net: memnet.New(1), dir: &directory.Directory{}}
		w.net.Shape(memnet.Quality{Delay: linkDelay})
		var wg sync.WaitGroup
		t.Cleanup(wg.Wait)
		for i := range 2 {
			host, key := w.net.Host(fmt.Sprint("relay-", i)), private.KeyOf([32]byte{byte(i + 1)}).Signing()
			public := key.Public()
			w.dir.Nodes = append(w.dir.Nodes, directory.Node{ID: ident.NodeIDOf(public[:]), Key: public,
				State: directory.Alive, ClientAddrs: []string{host.Name() + ":7700"}})
			r := New(Config{Identity: key, Directory: func() *directory.Directory { return w.dir },
				Dialer: dialerOf(host), Limits: limits})
			w.relays = append(w.relays, r)
			socket, errUDP := host.ListenPacket("udp", ":7700")
			listener, errTCP := host.Listen("tcp", ":7700")
			web, errWeb := host.Listen("tcp", ":443")
			if err := errors.Join(errUDP, errTCP, errWeb); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = errors.Join(listener.Close(), web.Close()) })
			wg.Go(func() {
				for conn, err := web.Accept(); err == nil; conn, err = web.Accept() {
					served := conn
					wg.Go(func() { r.ServeTURN(t.Context(), served) })
				}
			})
			wg.Go(func() { r.Run(t.Context(), socket) })
			wg.Go(func() {
				for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
					r.TakeStream(conn)
				}
			})
		}
		test(t, w)
	})
}

func dialerOf(h *memnet.Host) Dialer {
	return Dialer{
		UDP: func(ctx context.Context, addr string) (net.Conn, error) { return h.DialContext(ctx, "udp", addr) },
		TLS: func(ctx context.Context, n *directory.Node) (net.Conn, error) {
			return h.DialContext(ctx, "tcp", n.ClientAddrs[0])
		},
	}
}

func (w *world) ticket(relay int) callwire.CallTicket {
	w.t.Helper()
	ticket, err := callwire.DecodeTicket(w.relays[relay].Ticket())
	if err != nil {
		w.t.Fatal(err)
	}
	return ticket
}

type user struct {
	*Conn
	got chan []byte
}

func (w *world) dial(host string, relay int, ticket callwire.CallTicket) (user, error) {
	ctx, stop := context.WithTimeout(w.t.Context(), 5*time.Second)
	defer stop()
	got := make(chan []byte, 10_000)
	c, err := Dial(ctx, dialerOf(w.net.Host(host)), &w.dir.Nodes[relay], ticket, func(b []byte) { got <- b })
	if err == nil {
		w.t.Cleanup(c.Close)
	}
	return user{c, got}, err
}

func (w *world) user(host string, relay int) user {
	w.t.Helper()
	u, err := w.dial(host, relay, w.ticket(relay))
	if err != nil {
		w.t.Fatal(err)
	}
	return u
}

// reaches sends a payload and returns how long it took.
func (u user) reaches(t *testing.T, to user) time.Duration {
	t.Helper()
	start := time.Now()
	u.Send(to.Address(), []byte("hello"))
	select {
	case got := <-to.got:
		if string(got) != "hello" {
			t.Fatalf("got %q, want hello", got)
		}
	case <-time.After(5 * time.Second):
		t.Fatal("the payload did not arrive")
	}
	return time.Since(start)
}

func TestPayloadsTakeThreeLinksWhereverUDPIsBlocked(t *testing.T) {
	for blocked, want := range map[string]string{"nobody": "udp", "alice": "tls", "relay-0": "tls", "relay-1": "udp"} {
		t.Run(blocked, func(t *testing.T) {
			inWorld(t, Limits{}, func(t *testing.T, w *world) {
				w.net.Host(blocked).BlockPackets(true)
				alice, bob := w.user("alice", 0), w.user("bob", 1)
				alice.reaches(t, bob)
				bob.reaches(t, alice)
				if got := alice.reaches(t, bob); got != 3*linkDelay || alice.Transport() != want {
					t.Errorf("got %v by %s, want %v by %s", got, alice.Transport(), 3*linkDelay, want)
				}
			})
		})
	}
}

func TestProbeDistinguishesABlockedPortFromAnAbsentRelay(t *testing.T) {
	inWorld(t, Limits{}, func(t *testing.T, w *world) {
		want := func(state string, id ident.NodeID, wantRunning, wantUDP bool) {
			ctx, stop := context.WithTimeout(t.Context(), time.Second)
			defer stop()
			if running, udp := w.relays[0].Probe(ctx, id); running != wantRunning || udp != wantUDP {
				t.Errorf("%s: got running %v and UDP %v, want %v and %v", state, running, udp, wantRunning, wantUDP)
			}
		}
		other := &w.dir.Nodes[1]
		want("open", other.ID, true, true)
		want("not in the directory", ident.NodeID{1}, false, false)
		w.net.Host("relay-1").BlockPackets(true)
		want("blocked", other.ID, true, false)
		other.ClientAddrs = []string{"relay-1:7799"}
		want("no relay", other.ID, false, false)
	})
}

func TestAllocationFollowsItsClientToAnotherPath(t *testing.T) {
	inWorld(t, Limits{}, func(t *testing.T, w *world) {
		alice, bob := w.user("alice", 0), w.user("bob", 0)
		w.net.Host("alice").BlockPackets(true)
		time.Sleep(1500 * time.Millisecond)
		bob.reaches(t, alice)
		if alice.Transport() != "tls" || alice.Lost(time.Second) {
			t.Errorf("got transport %s, lost %v, want TLS", alice.Transport(), alice.Lost(time.Second))
		}
	})
}

func TestTicketWorksOnceAndNotLate(t *testing.T) {
	inWorld(t, Limits{}, func(t *testing.T, w *world) {
		refused := func(when string, relay int, ticket callwire.CallTicket, want fault.Kind) {
			t.Helper()
			if _, err := w.dial("mallory", relay, ticket); !errors.Is(err, want) {
				t.Errorf("%s: got %v, want %v", when, err, want)
			}
		}
		ticket, late := w.ticket(0), w.ticket(0)
		alice, err := w.dial("alice", 0, ticket)
		if err != nil {
			t.Fatal(err)
		}
		refused("in use", 0, ticket, fault.Unauthenticated)
		w.user("bob", 1).reaches(t, alice)
		alice.Close()
		refused("after its use", 0, ticket, fault.Unauthenticated)
		refused("at another relay", 1, late, fault.Unavailable)
		time.Sleep(callwire.TicketLife + idleAfter)
		refused("late", 0, late, fault.Unauthenticated)
		r := w.relays[0]
		r.mu.Lock()
		defer r.mu.Unlock()
		if n := len(r.byID) + len(r.bySlot) + len(r.used) + len(r.clients); n != 0 {
			t.Errorf("the relay keeps %d entries, want none", n)
		}
	})
}

func TestLimitsOfAddressNodeAndDuration(t *testing.T) {
	inWorld(t, Limits{Allocations: 3, PerAddress: 2, Duration: time.Minute}, func(t *testing.T, w *world) {
		first, spare := w.user("alice", 0), w.ticket(0)
		w.user("alice", 0)
		if _, err := w.dial("alice", 0, w.ticket(0)); !errors.Is(err, fault.Limited) {
			t.Errorf("third of an address: got %v, want Limited", err)
		}
		w.user("bob", 0)
		if _, err := w.dial("carol", 0, spare); !errors.Is(err, fault.Limited) {
			t.Errorf("fourth of the node: got %v, want Limited", err)
		}
		if _, err := callwire.DecodeTicket(w.relays[0].Ticket()); !errors.Is(err, fault.Limited) {
			t.Errorf("ticket of a full node: got %v, want Limited", err)
		}
		time.Sleep(time.Minute + idleAfter)
		if !first.Lost(time.Hour) || w.relays[0].Stats().Allocations != 0 {
			t.Errorf("after the duration: got %+v, want no allocations", w.relays[0].Stats())
		}
	})
}

func TestRateDropsVideoBeforeSpeech(t *testing.T) {
	const rate, seconds = 400_000, 4
	inWorld(t, Limits{Rate: rate}, func(t *testing.T, w *world) {
		alice, bob := w.user("alice", 0), w.user("bob", 1)
		for range seconds * 50 {
			for range 5 {
				alice.Send(bob.Address(), make([]byte, 1200))
			}
			alice.Send(bob.Address(), make([]byte, 219))
			time.Sleep(20 * time.Millisecond)
		}
		time.Sleep(time.Second)
		speech, total := 0, 0
		for len(bob.got) > 0 {
			size := len(<-bob.got)
			total += size
			if size < largePayload {
				speech++
			}
		}
		if most := rate/8*seconds + rate/16; speech != seconds*50 || total > most {
			t.Errorf("got %d packets of speech in %d bytes, want %d in at most %d", speech, total, seconds*50, most)
		}
	})
}

// The bystander is a host of the test's network. Neither a client nor a node of the directory can make a
// relay send it a payload.
func TestRelayCannotBeDirectedAtAThirdParty(t *testing.T) {
	inWorld(t, Limits{}, func(t *testing.T, w *world) {
		bystander, err := w.net.Host("bystander").ListenPacket("udp", ":9")
		if err != nil {
			t.Fatal(err)
		}
		defer bystander.Close()
		w.dir.Nodes[1].ClientAddrs = []string{"bystander:9"}
		alice, ticket, payload := w.user("alice", 0), w.ticket(0), bytes.Repeat([]byte{1}, 1000)

		// A ticket's holder forges the bystander's address as the source of its hello.
		leg := callwire.NewLeg(ticket, true)
		hello := leg.Seal(callwire.Frame{Op: callwire.OpHello})
		relay := &net.UDPAddr{IP: net.ParseIP(w.net.Host("relay-0").IP()), Port: 7700}
		if _, err := bystander.WriteTo(hello, relay); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		for _, node := range []callwire.NodePrefix{alice.Address().Node, callwire.PrefixOf(w.dir.Nodes[1].ID), {9}} {
			alice.Send(callwire.Address{Node: node, Slot: ticket.Slot}, payload)
		}
		_ = bystander.SetReadDeadline(time.Now().Add(time.Minute))
		challenges, buf := 0, make([]byte, 2000)
		for n, _, err := bystander.ReadFrom(buf); err == nil; n, _, err = bystander.ReadFrom(buf) {
			challenges++
			if n > 70 || callwire.Type(buf[0]) == callwire.TypeRetry && n >= len(hello) {
				t.Fatalf("the bystander got a datagram of type %d with %d bytes", buf[0], n)
			}
		}
		if most := int(2 * idleAfter / greetEvery); challenges == 0 || challenges > most {
			t.Errorf("the bystander got %d challenges, want 1 to %d", challenges, most)
		}
	})
}

func FuzzRelayIgnoresForgeries(f *testing.F) {
	r := New(Config{Identity: private.KeyOf([32]byte{1}).Signing(),
		Directory: func() *directory.Directory { return &directory.Directory{} }})
	r.ctx = f.Context()
	foreign := new(callwire.Issuer).Issue(time.Now(), [8]byte{})
	f.Add(callwire.NewLeg(foreign, true).Seal(callwire.Frame{Op: callwire.OpHello}))
	f.Add(append([]byte{byte(callwire.TypeTrunk)}, make([]byte, 80)...))
	f.Fuzz(func(t *testing.T, b []byte) {
		if r.handle(b, path{&net.UDPAddr{}, func(answer []byte) { t.Errorf("answered with %x", answer) }}) {
			t.Error("accepted")
		}
	})
}
