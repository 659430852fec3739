package stories

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/lab/scenario"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// replicas returns the numbers of the nodes that store a device's mailbox.
func (d *device) replicas(t *testing.T, w *swarmtest.World) (out []int) {
	t.Helper()
	m, err := d.CheckMailbox(patient(t), d.id())
	if err != nil || !m.Available || len(m.Replicas) != 3 {
		t.Fatalf("got mailbox %+v, %v, want it available on three replicas", m, err)
	}
	for _, r := range m.Replicas {
		out = append(out, slices.IndexFunc(w.Nodes(), func(n node.EmbeddedNode) bool { return n.ID == r.ID }))
	}
	return out
}

// mailboxEvents returns, for each EventMailbox within a period, whether it reports an outage.
func (d *device) mailboxEvents(t *testing.T, period time.Duration) (down []bool) {
	ctx, stop := context.WithTimeout(t.Context(), period)
	defer stop()
	for {
		e, err := d.events.Next(ctx)
		if err != nil {
			return down
		}
		if e.Kind == client.EventMailbox {
			down = append(down, errors.Is(e.Cause, client.ErrMailboxUnavailable))
		}
	}
}

// reports requires exactly one EventMailbox within a period, and a status that agrees with it.
func (d *device) reports(t *testing.T, down bool, period time.Duration) {
	t.Helper()
	got, m := d.mailboxEvents(t, period), d.Net().Mailbox
	if !slices.Equal(got, []bool{down}) || (m.Err != nil) != down || m.Available == down {
		t.Fatalf("got outages %v and mailbox %+v, want only an outage of %t", got, m, down)
	}
}

func TestIdleDeviceReportsThatItsMailboxIsUnavailable(t *testing.T) {
	testenv.Slow(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Swarms: 1}, func(t *testing.T, w *swarmtest.World) {
		alice := create(t, w, "alice")
		replicas := alice.replicas(t, w)
		leader, err := scenario.LeaderOf(patient(t), w.Embedded, alice.id())
		must(t, "find the leader", err)
		w.Net.Partition(w.NodeHost(leader))
		if got := alice.mailboxEvents(t, 30*time.Second); len(got) > 0 {
			t.Fatalf("after a change of leader: got outages %v, want none", got)
		}
		second := replicas[slices.IndexFunc(replicas, func(i int) bool { return i != leader })]
		w.Crash(t, second)
		alice.reports(t, true, 45*time.Second)
		w.Restart(t, second)
		alice.reports(t, false, 30*time.Second)
	})
}

func TestDeviceReportsReplicasThatAnswerButAreCutApart(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 6, Swarms: 1}, func(t *testing.T, w *swarmtest.World) {
		alice := create(t, w, "alice")
		replicas := alice.replicas(t, w)
		time.Sleep(15 * time.Second) // the check after its first subscription is over
		for _, from := range replicas {
			for _, to := range replicas {
				if from != to {
					w.Net.Cut(w.NodeHost(from), w.NodeHost(to))
				}
			}
		}
		alice.reports(t, true, 30*time.Second)
		if err := alice.Net().Mailbox.Err; !strings.Contains(err.Error(), "answer, but have no leader") {
			t.Errorf("got %q, want it to say that the replicas answer", err)
		}
		w.Net.Heal()
		alice.reports(t, false, 90*time.Second)
	})
}

func TestDeviceBlamesNoMailboxForItsOwnLine(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Swarms: 1}, func(t *testing.T, w *swarmtest.World) {
		alice := create(t, w, "alice")
		replicas := alice.replicas(t, w)
		w.Crash(t, replicas[0]) // one more failure would look like the loss of the majority
		check := func(line string) {
			t.Helper()
			ctx, stop := context.WithTimeout(t.Context(), 30*time.Second)
			defer stop()
			m, err := alice.CheckMailbox(ctx, alice.id())
			if got := alice.mailboxEvents(t, 30*time.Second); err != nil || m.Err != nil || len(got) > 0 {
				t.Errorf("%s: got mailbox %+v, %v and outages %v, want no outage", line, m, err, got)
			}
		}
		w.Net.Shape(memnet.Quality{Delay: time.Second, Rate: 2000, Loss: 0.05}, "alice")
		check("on a slow line")
		w.Net.Shape(memnet.Quality{}, "alice")
		heal := w.Net.Partition("alice")
		check("offline")
		heal()

		w.Crash(t, replicas[1])
		alice.reports(t, true, 45*time.Second)
		w.Net.Partition("alice")
		if got := alice.mailboxEvents(t, 90*time.Second); !slices.Equal(got, []bool{false}) {
			t.Errorf("offline during an outage: got outages %v, want the report withdrawn", got)
		}
	})
}
