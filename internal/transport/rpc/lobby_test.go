package rpc

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/tap"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// fakeConn is a connection that only has an address.
type fakeConn struct {
	net.Conn
	from   string
	closed bool
}

func (c *fakeConn) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(netip.MustParseAddr(c.from), 1))
}

func (c *fakeConn) Close() error {
	c.closed = true
	return nil
}

// door hands one connection at a time to a lobby.
type door struct {
	net.Listener
	next *fakeConn
}

func (d *door) Accept() (net.Conn, error) {
	conn := d.next
	if conn == nil {
		return nil, net.ErrClosed
	}
	d.next = nil
	return conn, nil
}

// enter returns a new connection, and the context of its calls.
func enter(ctx context.Context, l *lobby, from string) (*fakeConn, context.Context) {
	conn := &fakeConn{from: from}
	l.Listener.(*door).next = conn
	accepted, _ := l.Accept()
	v, _ := accepted.(*visitor)
	return conn, peer.NewContext(ctx, &peer.Peer{AuthInfo: visitorInfo{visitor: v}})
}

func countOpen(conns []*fakeConn) (n int) {
	for _, c := range conns {
		if !c.closed {
			n++
		}
	}
	return n
}

func TestFloodOfConnectionsDisplacesOnlyItself(t *testing.T) {
	for name, tt := range map[string]struct {
		address func(i int) string
		most    int
	}{
		"one address":    {func(int) string { return "192.0.2.1" }, sourceWeight},
		"one IPv6 site":  {func(i int) string { return fmt.Sprintf("2001:db8:1:%x::1", i) }, sourceWeight},
		"many addresses": {func(i int) string { return fmt.Sprintf("192.0.2.%d", i%100) }, lobbyWeight},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLobby(new(door), lobbyWeight)
				waiting, _ := enter(t.Context(), l, "198.51.100.1")
				admitted, ctx := enter(t.Context(), l, tt.address(0))
				circuit, endCircuit := context.WithCancel(ctx)
				defer endCircuit()
				Admit(circuit)
				var flood []*fakeConn
				pour := func() {
					for i := range 3 * lobbyWeight {
						conn, _ := enter(t.Context(), l, tt.address(i))
						flood = append(flood, conn)
						time.Sleep(time.Millisecond)
					}
				}
				pour()
				time.Sleep(time.Second)
				late, _ := enter(t.Context(), l, tt.address(0))
				if n := countOpen(flood); n > tt.most || waiting.closed || admitted.closed || late.closed {
					t.Errorf("got %d of the flood open, and users closed: waiting %v, admitted %v, late %v; want at most "+
						"%d and none", n, waiting.closed, admitted.closed, late.closed, tt.most)
				}
				endCircuit()
				synctest.Wait()
				pour()
				if !admitted.closed {
					t.Error("a connection without a circuit is still exempt")
				}
				all := append(flood, waiting, admitted, late)
				if s := l.stats; s.Open != countOpen(all) || s.Open+int(s.Evicted+s.TooFrequent) != len(all) {
					t.Errorf("got %+v, want %d of %d connections open and the others refused", s, countOpen(all), len(all))
				}
			})
		})
	}
}

func TestCallsBeforeAdmissionAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 20 * bytesPerToken
		l := newLobby(new(door), lobbyWeight)
		call := func(ctx context.Context, method string) error {
			ctx, end := context.WithCancel(ctx)
			defer synctest.Wait()
			defer end()
			if _, err := beginCall(ctx, &tap.Info{FullMethodName: method}); err != nil {
				return err
			}
			_, err := chargeResponse(ctx, nil, nil, func(context.Context, any) (any, error) {
				return wrapperspb.Bytes(make([]byte, size)), nil
			})
			return err
		}
		_, stranger := enter(t.Context(), l, "192.0.2.1")
		served := 0
		for range 10_000 {
			if call(stranger, "directory") == nil {
				served += size
			}
			time.Sleep(time.Millisecond)
		}
		if most := (sourceBurst + 10*sourceRate) * bytesPerToken; served == 0 || served > most {
			t.Errorf("got %d bytes in 10 s, want some and at most %d", served, most)
		}
		if got, want := int(l.stats.RefusedCalls), 10_000-served/size; got != want {
			t.Errorf("got %d refused calls, want %d", got, want)
		}

		_, user := enter(t.Context(), l, "192.0.2.1")
		if err := errors.Join(call(user, "directory"), call(user, methodCircuit)); err != nil {
			t.Fatalf("a user at the same address: %v", err)
		}
		Admit(user)
		for range 1000 {
			if err := call(user, "directory"); err != nil {
				t.Fatalf("an admitted user: %v", err)
			}
		}

		hoarder, ctx := enter(t.Context(), l, "192.0.2.2")
		for range sourceWeight {
			_, _ = beginCall(ctx, &tap.Info{FullMethodName: methodCircuit}) // and never ends it
		}
		if !hoarder.closed {
			t.Error("open calls do not count towards the weight")
		}
	})
}
