package webui

import (
	"testing"

	"github.com/starling-swarm/starling/client"
)

func TestWindowReachesBeyondARunOfArrivals(t *testing.T) {
	const total = 10_000
	for _, c := range []struct {
		name         string
		anchor       int
		run          [2]int // the first and the last message that share a row
		want         [2]int
		older, newer bool
		reads        int
	}{
		{"no run", 5000, [2]int{}, [2]int{4925, 5075}, true, true, 1},
		{"a short run", 5000, [2]int{4980, 4990}, [2]int{4925, 5075}, true, true, 1},
		{"a run above", 5000, [2]int{4600, 4999}, [2]int{4526, 5075}, true, true, 3},
		{"a run below", 5000, [2]int{5001, 5200}, [2]int{4925, 5274}, true, true, 2},
		{"within a run", 5000, [2]int{4900, 5100}, [2]int{4825, 5175}, true, true, 2},
		{"a run at the beginning", 400, [2]int{0, 399}, [2]int{0, 475}, false, true, 3},
		{"a run at the end", 9800, [2]int{9801, 9999}, [2]int{9725, 9999}, true, false, 2},
		{"an endless run", 5000, [2]int{0, 9999}, [2]int{3800, 6200}, true, true, 3},
	} {
		reads := 0
		read := func(limit int) stretch {
			reads++
			first, last := max(0, c.anchor-limit/2), min(total-1, c.anchor+limit/2)
			s := stretch{at: c.anchor - first, older: first > 0, newer: last < total-1}
			for seq := first; seq <= last; seq++ {
				s.messages = append(s.messages, client.Message{Seq: int64(seq)})
			}
			return s
		}
		sameRow := func(a, b *client.Message) bool { return int(a.Seq) >= c.run[0] && int(b.Seq) <= c.run[1] }
		s := fillRows(middleWindow, middleWindow/2, read, sameRow)
		got := [2]int{int(s.messages[0].Seq), int(s.messages[len(s.messages)-1].Seq)}
		if got != c.want || s.older != c.older || s.newer != c.newer || reads != c.reads {
			t.Errorf("%s: got messages %v, older %t, newer %t in %d reads; want %v, %t, %t in %d", c.name, got, s.older,
				s.newer, reads, c.want, c.older, c.newer, c.reads)
		}
	}
}
