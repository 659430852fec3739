package stories

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// confirmZones gives each node the zone with its letter.
func confirmZones(t *testing.T, w *swarmtest.World, zones string) {
	t.Helper()
	order := cluster.Order{Verb: cluster.Confirm}
	for i, n := range w.Nodes() {
		order.Confirmations = append(order.Confirmations,
			cluster.Confirmation{Node: n.ID, Labels: cluster.Labels{Zone: zones[i : i+1], Weight: 100}})
	}
	must(t, "confirm", w.Submit(patient(t), order))
	time.Sleep(time.Minute)
}

// wantPlacement checks that node i's status has each of the texts, and none of those that begin with "!".
func wantPlacement(t *testing.T, w *swarmtest.World, i int, texts ...string) {
	t.Helper()
	s, err := w.Status(patient(t), i)
	must(t, "status", err)
	got := fmt.Sprint(s.Placement.Lines(), s.Problems, s.Suggestions)
	for _, text := range texts {
		if text, absent := strings.CutPrefix(text, "!"); strings.Contains(got, text) == absent {
			t.Errorf("got %s, want %q: %t", got, text, !absent)
		}
	}
}

func TestStatusNamesWeakPoints(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 7}, func(t *testing.T, w *swarmtest.World) {
		wantPlacement(t, w, 0, "!cannot lose", "!confirm")
		confirmZones(t, w, "aaaaabb")
		wantPlacement(t, w, 0, "cannot lose zone a", "the directory would stop", "too few relays", "!the cluster cannot")
		confirmZones(t, w, "aaaabbc")
		wantPlacement(t, w, 0, "!cannot lose", "holds 100 % of the data; zone c needs a copy of everything")
	})
}

// Until the directory lists them as dead, clients have to find the one path that is left. Each command starts afresh.
func TestPeopleTalkWhileTheLargestZoneIsLost(t *testing.T) {
	testenv.Extended(t)
	for name, lose := range map[string]func(*testing.T, *swarmtest.World, int){
		"killed": func(t *testing.T, w *swarmtest.World, i int) { w.Crash(t, i) },
		"silent": func(_ *testing.T, w *swarmtest.World, i int) { w.Net.Partition(w.NodeHost(i)) },
	} {
		t.Run(name, func(t *testing.T) {
			swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 7}, func(t *testing.T, w *swarmtest.World) {
				alice, bob := create(t, w, "alice"), create(t, w, "bob")
				confirmZones(t, w, "aaaabbc")
				for i := range 4 {
					lose(t, w, i)
				}
				for i := range 4 {
					began := time.Now()
					alice.writes(t, bob.id(), fmt.Sprint(i))
					bob.gets(t, fmt.Sprint(i))
					if took := time.Since(began); took > 2*time.Minute {
						t.Fatalf("message %d took %s of fake time", i, took)
					}
					alice.stop()
					time.Sleep(20 * time.Second)
					alice.reopen(t)
				}
				wantPlacement(t, w, 6, "cannot lose zone b or zone c or node-7", "!no leader")
			})
		})
	}
}

func TestConfirmationsOutlastTheDirectorysGroup(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 4}, func(t *testing.T, w *swarmtest.World) {
		confirmZones(t, w, "aabc")
		must(t, "recover", w.ChangeSigners(patient(t), 3, node.SignerChange{Recover: true}))
		time.Sleep(30 * time.Second)
		w.Off(t, time.Hour)
		time.Sleep(10 * time.Second)
		w.Join(t)
		time.Sleep(time.Minute)
		wantPlacement(t, w, 0, "the zone of node-5", "no replicas move there", "!mailboxes would stop")
		confirmZones(t, w, "aabcc")
		wantPlacement(t, w, 0, "!confirm", "!cannot lose")
	})
}
