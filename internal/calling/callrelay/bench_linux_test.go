package callrelay

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/calling/callwire"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

// speechSize is that of a tunnel's datagram with speech.
const speechSize = 219

// onLoopback starts two relays, and returns a function that connects a client to one of them.
func onLoopback(b *testing.B) func(relay int, receive func([]byte)) *Conn {
	dialer := Dialer{
		UDP: func(_ context.Context, addr string) (net.Conn, error) { return net.Dial("udp", addr) },
		TLS: func(context.Context, *directory.Node) (net.Conn, error) { return nil, errors.ErrUnsupported },
	}
	dir := &directory.Directory{Nodes: make([]directory.Node, 2)}
	var relays []*Relay
	var wg sync.WaitGroup
	b.Cleanup(wg.Wait)
	for i := range dir.Nodes {
		socket, key := listen(b), private.KeyOf([32]byte{byte(i + 1)}).Signing()
		public := key.Public()
		dir.Nodes[i] = directory.Node{ID: ident.NodeIDOf(public[:]), Key: public, State: directory.Alive,
			ClientAddrs: []string{socket.LocalAddr().String()}}
		r := New(Config{Identity: key, Directory: func() *directory.Directory { return dir }, Dialer: dialer})
		relays = append(relays, r)
		defer wg.Go(func() { r.Run(b.Context(), socket) }) // once the directory is complete
	}
	return func(relay int, receive func([]byte)) *Conn {
		ticket, _ := callwire.DecodeTicket(relays[relay].Ticket()) // Dial fails without one
		c, err := Dial(b.Context(), dialer, &dir.Nodes[relay], ticket, receive)
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(c.Close)
		return c
	}
}

func listen(b *testing.B) net.PacketConn {
	socket, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = socket.Close() })
	return socket
}

// BenchmarkDelay compares the median delay through two relays with that of one datagram on loopback.
func BenchmarkDelay(b *testing.B) {
	connect, arrived, payload := onLoopback(b), make(chan struct{}, 16), make([]byte, speechSize)
	from, to := connect(0, func([]byte) {}), connect(1, func([]byte) { arrived <- struct{}{} })
	out, in := listen(b), listen(b)
	go func() {
		for buf := make([]byte, speechSize); ; arrived <- struct{}{} {
			if _, _, err := in.ReadFrom(buf); err != nil {
				return
			}
		}
	}()
	sends := map[string]func(){"relayed-µs": func() { from.Send(to.Address(), payload) },
		"direct-µs": func() { _, _ = out.WriteTo(payload, in.LocalAddr()) }}
	took := map[string][]time.Duration{}
	for b.Loop() {
		for unit, send := range sends {
			time.Sleep(time.Millisecond) // below the rate limit
			start := time.Now()
			send()
			select {
			case <-arrived:
			case <-time.After(5 * time.Second):
				b.Fatal("a datagram was lost")
			}
			took[unit] = append(took[unit], time.Since(start))
		}
	}
	for unit, all := range took {
		slices.Sort(all)
		b.ReportMetric(float64(all[len(all)/2].Microseconds()), unit)
	}
}

// BenchmarkFiftyCalls sends 20 ms of speech in both directions of 50 calls in each iteration. The processor
// time is that of both relays and all clients.
func BenchmarkFiftyCalls(b *testing.B) {
	connect, payload := onLoopback(b), make([]byte, speechSize)
	var received atomic.Int64
	var ends []*Conn
	for i := range 100 {
		ends = append(ends, connect(i%2, func([]byte) { received.Add(1) }))
	}
	used := func() time.Duration {
		var u syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // fails only for other arguments
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	before, tick := used(), time.Tick(2*time.Millisecond)
	for b.Loop() {
		for i, end := range ends {
			if i%10 == 0 {
				<-tick
			}
			end.Send(ends[i^1].Address(), payload)
		}
	}
	b.ReportMetric(float64(used()-before)/float64(b.Elapsed()), "cores")
	time.Sleep(200 * time.Millisecond)
	b.ReportMetric(100-float64(received.Load())/float64(b.N), "%lost")
}
