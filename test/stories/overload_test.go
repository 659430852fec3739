package stories

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func problemsOf(t *testing.T, w *swarmtest.World) string {
	t.Helper()
	s, err := w.Status(patient(t), 0)
	must(t, "status", err)
	return fmt.Sprint(s.Problems)
}

func TestOfficeAtItsLimitStillTalksAndStatusNamesIt(t *testing.T) {
	testenv.Extended(t)
	club(t, func(t *testing.T, w *swarmtest.World) {
		var all []*device
		for i := range 16 {
			d, err := accept(t, w, "office", invite(t, w, fmt.Sprint("desk ", i)))
			must(t, "create", err)
			all = append(all, d)
		}
		must(t, "set limit", w.SetLimit(patient(t), "circuits-per-address", 64))
		for distance := 1; distance <= 3; distance++ {
			for i, d := range all {
				d.stored(t, d.writes(t, all[(i+distance)%len(all)].id(), "hello"))
			}
		}
		if got := problemsOf(t, w); !strings.Contains(got, "circuits-per-address") {
			t.Errorf("got the problems %s, want the limit", got)
		}
	})
}

func TestFullLinesAreReportedAsSuch(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 3}, func(t *testing.T, w *swarmtest.World) {
		var all []*device
		for i := range 12 {
			all = append(all, create(t, w, fmt.Sprint("user-", i)))
		}
		time.Sleep(time.Minute)
		before := problemsOf(t, w)
		for i := range w.Nodes() {
			w.Net.Shape(memnet.Quality{Delay: 10 * time.Millisecond, Rate: memnet.Mbit / 2, Queue: 100 * time.Millisecond}, w.NodeHost(i))
		}
		var sent []client.Sent
		for i, d := range all {
			sent = append(sent, d.writes(t, all[(i+1)%len(all)].id(), "hello"))
		}
		time.Sleep(15 * time.Second)
		if !slices.ContainsFunc(all, func(d *device) bool { return d.Net().Busy }) {
			t.Error("no device knows that the cluster is busy")
		}
		// The queues drain and fill again while the guards hold back circuits. The report must not depend on the moment.
		for i := range 8 {
			if got := problemsOf(t, w); !strings.Contains(got, "its line is full") || strings.Contains(got, "; start") {
				t.Errorf("status %d: got the problems %s, want a full line and no node to start", i, got)
			}
			time.Sleep(time.Second)
		}
		time.Sleep(2 * time.Minute)
		for i, d := range all {
			d.stored(t, sent[i])
		}
		if got := problemsOf(t, w); got != before {
			t.Errorf("afterwards: got the problems %s, want %s", got, before)
		}
	})
}

// Each file needs circuits of its own, and a client that its guard refuses slows down as if the cluster were busy.
func TestManyFilesStayWithinTheLimitsOfAConnection(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{}, func(t *testing.T, w *swarmtest.World) {
		w.Net.Shape(memnet.Quality{Delay: time.Millisecond})
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		sizes := append(slices.Repeat([]int{4_200_000}, 8), slices.Repeat([]int{1000}, 100)...)
		for i, size := range sizes {
			alice.sends(t, bob.id(), fmt.Sprint(i, ".bin"), noise(1, size))
		}
		if err := alice.Flush(patient(t)); err != nil {
			t.Fatal(err)
		}
		bob.gets(t, "7.bin")
		if got := problemsOf(t, w); got != "[]" {
			t.Errorf("got the problems %v, want none", got)
		}
	})
}
