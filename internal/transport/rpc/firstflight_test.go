package rpc

import (
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// writeSizes is a connection that only records the sizes of its writes.
type writeSizes struct {
	net.Conn
	sizes []int
}

func (w *writeSizes) Write(p []byte) (int, error) {
	w.sizes = append(w.sizes, len(p))
	return len(p), nil
}

func TestFirstFlightJoinsTheWritesAfterTheHandshake(t *testing.T) {
	for _, tt := range []struct {
		name   string
		trip   time.Duration
		writes []int
		want   []int
	}{
		{"a distant node", 100 * time.Millisecond, []int{60, 40, 20, 6_000}, []int{1, 6_120, 1, 1}},
		{"more than a window", 100 * time.Millisecond, []int{60, 15_000, 20}, []int{1, 15_060, 20, 1, 1}},
		{"a node nearby", time.Millisecond, []int{60, 40}, []int{1, 60, 40, 1, 1}},
	} {
		synctest.Test(t, func(t *testing.T) {
			raw := new(writeSizes)
			c := withFirstFlight(raw)
			for _, flight := range [][]int{{1}, tt.writes, {1, 1}} {
				for _, size := range flight {
					if n, err := c.Write(make([]byte, size)); n != size || err != nil {
						t.Fatalf("write: got %d, %v, want %d", n, err, size)
					}
				}
				time.Sleep(tt.trip)
			}
			if !slices.Equal(raw.sizes, tt.want) {
				t.Errorf("%s: got writes of %v bytes, want %v", tt.name, raw.sizes, tt.want)
			}
		})
	}
}
