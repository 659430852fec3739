package memnet

import (
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestStreamsShareTheRateOfAHost(t *testing.T) {
	for _, slow := range []string{"a", "b"} {
		synctest.Test(t, func(t *testing.T) {
			n := New(1)
			n.Shape(Quality{Rate: 2 * Mbit}, slow)
			a1, b1 := pair(t, n)
			a2, b2 := pair(t, n)
			const size = 1_000_000
			began := time.Now()
			var all sync.WaitGroup
			// Two streams share one direction; the third has the other direction to itself.
			for _, ends := range [][2]net.Conn{{a1, b1}, {a2, b2}, {b1, a1}} {
				all.Go(func() { ends[0].Write(make([]byte, size)) })
				all.Go(func() { io.CopyN(io.Discard, ends[1], size) })
			}
			all.Wait()
			if got := time.Since(began); got != 8*time.Second {
				t.Errorf("2 MB at 2 Mbit/s of host %s: took %v, want 8s", slow, got)
			}
			if sent, received := n.Host("a").Traffic(); sent != 2*size || received != size {
				t.Errorf("got %d bytes sent and %d received, want %d and %d", sent, received, 2*size, size)
			}
		})
	}
}
