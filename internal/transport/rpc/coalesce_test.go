package rpc

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
)

func TestQueuedDataIsSentInOneWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		own, other := net.Pipe() // a read gets one write at most
		c := coalesce(own)
		defer c.Close()
		for _, s := range []string{"a", "b", "c"} {
			if _, err := io.WriteString(c, s); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		for _, want := range []string{"a", "bc"} {
			b := make([]byte, 8)
			if n, err := other.Read(b); string(b[:n]) != want {
				t.Errorf("got %q, %v, want %q", b[:n], err, want)
			}
		}
	})
}

func TestWriterWaitsForAConnectionThatTakesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		own, other := net.Pipe()
		c, written := coalesce(own), make(chan int)
		defer c.Close()
		go func() {
			for total := 0; ; total += 1024 {
				if _, err := c.Write(make([]byte, 1024)); err != nil {
					written <- total
					return
				}
			}
		}()
		synctest.Wait()
		_ = other.Close()
		if n := <-written; n > 2*maxCoalesced {
			t.Errorf("%d bytes waited, want at most %d", n, 2*maxCoalesced)
		}
	})
}
