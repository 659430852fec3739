package memnet

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestSlowStart(t *testing.T) {
	const delay = 50 * time.Millisecond
	// carry returns the delays until so many full packets have arrived, and waits for their acknowledgement.
	carry := func(t *testing.T, a, b net.Conn, packets int) int {
		t.Helper()
		began := time.Now()
		go a.Write(make([]byte, packets*packetData))
		if _, err := io.ReadFull(b, make([]byte, packets*packetData)); err != nil {
			t.Fatal(err)
		}
		defer time.Sleep(delay)
		return int(time.Since(began) / delay)
	}
	for _, tt := range []struct {
		name    string
		before  func(t *testing.T, a, b net.Conn)
		packets int
		want    int
	}{
		{"the first window", nil, 10, 1},
		{"one packet more", nil, 11, 3},
		{"the window doubles", nil, 10 + 20 + 40 + 80, 7},
		{"10 MB", nil, 6_906, 19},
		{"a used window stays", func(t *testing.T, a, b net.Conn) { carry(t, a, b, 150) }, 150, 1},
		{"an idle one does not", func(t *testing.T, a, b net.Conn) {
			carry(t, a, b, 150)
			time.Sleep(2 * time.Second)
		}, 150, 7},
		{"nor one that is hardly used", func(t *testing.T, a, b net.Conn) {
			carry(t, a, b, 150)
			for range 40 {
				carry(t, a, b, 1)
			}
		}, 150, 7},
		{"small writes take a packet each", func(t *testing.T, a, b net.Conn) {
			for range 4 {
				write(t, a, ".")
			}
		}, 7, 3},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := New(1)
				n.Shape(Quality{Delay: delay})
				n.UseSlowStart()
				a, b := pair(t, n)
				if tt.before != nil {
					tt.before(t, a, b)
				}
				if got := carry(t, a, b, tt.packets); got != tt.want {
					t.Errorf("%d packets took %d delays, want %d", tt.packets, got, tt.want)
				}
			})
		})
	}
}

func TestCloseDeliversWhatWaitsForTheWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(1)
		n.Shape(Quality{Delay: 50 * time.Millisecond})
		n.UseSlowStart()
		a, b := pair(t, n)
		const size = 100 * packetData
		if _, err := a.Write(make([]byte, size)); err != nil {
			t.Fatal(err)
		}
		a.Close()
		if got, err := io.ReadAll(b); len(got) != size || err != nil {
			t.Errorf("got %d bytes, %v, want %d", len(got), err, size)
		}
	})
}
