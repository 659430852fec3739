package stories

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// shape describes a cluster as its first node sees it.
func shape(t *testing.T, w *swarmtest.World) string {
	s, err := w.Status(t.Context(), 0)
	must(t, "status", err)
	var replicas []int
	for _, sw := range s.Swarms {
		replicas = append(replicas, len(sw.Replicas))
	}
	return fmt.Sprintf("%d signers, replicas %v, %d caveats, %d moves, %d problems", replicas[0],
		replicas[1:],
		len(s.Caveats), len(s.Moves), len(s.Problems))
}

// shapes are those of a cluster that has grown to a number of nodes.
var shapes = []string{
	1: "1 signers, replicas [1], 2 caveats, 0 moves, 0 problems",
	2: "1 signers, replicas [2], 2 caveats, 0 moves, 0 problems",
	3: "3 signers, replicas [3], 1 caveats, 0 moves, 0 problems",
	4: "3 signers, replicas [3 3], 0 caveats, 0 moves, 0 problems",
	5: "5 signers, replicas [3 3 3], 0 caveats, 0 moves, 0 problems",
}

// grow adds nodes one by one, and calls meanwhile until each has its place.
func grow(t *testing.T, w *swarmtest.World, nodes int, meanwhile func()) {
	t.Helper()
	for len(w.Nodes()) < nodes {
		want := shapes[w.Join(t)+1]
		for began := time.Now(); shape(t, w) != want; meanwhile() {
			if time.Since(began) > patience {
				t.Fatalf("got %s, want %s:\n%s", shape(t, w), want, statusProblems(t, w, 0))
			}
		}
	}
}

func pause() { time.Sleep(time.Second) }

// stream has alice write numbered messages to bob.
type stream struct {
	alice, bob *device
	texts      []string
}

func (s *stream) write(t *testing.T) client.Receipt {
	t.Helper()
	s.texts = append(s.texts, fmt.Sprint("message ", len(s.texts)))
	defer pause()
	return s.alice.stored(t, s.alice.writes(t, s.bob.id(), s.texts[len(s.texts)-1]))
}

func (s *stream) check(t *testing.T) {
	t.Helper()
	s.bob.gets(t, s.texts[len(s.texts)-1])
	s.bob.wantTexts(t, s.alice.id(), s.texts...)
}

// relays returns the number of distinct relays on a fresh path of the stream.
func (s *stream) relays(t *testing.T) int {
	s.alice.stop()
	s.alice.reopen(t)
	path := s.write(t).Path
	return len(slices.Compact(path[:]))
}

func TestClusterGrowsFromOneNodeToFiveUnderLoad(t *testing.T) {
	club(t, func(t *testing.T, w *swarmtest.World) {
		s := &stream{alice: invited(t, w, "alice"), bob: invited(t, w, "bob")}
		if got := shape(t, w); got != shapes[1] {
			t.Errorf("got %s, want %s", got, shapes[1])
		}
		for nodes, want := range []int{1, 2, 3, 3, 3} {
			grow(t, w, nodes+1, func() { s.write(t) })
			s.relays(t) // alice starts with the old directory, and fetches the new one
			if got := s.relays(t); got != want {
				t.Errorf("%d nodes: got a path of %d relays, want %d", nodes+1, got, want)
			}
		}
		s.check(t)

		// Nothing depends on the founder any more, once bob has heard of the others.
		time.Sleep(90 * time.Second)
		wantNoStrangers(t, w)
		w.Crash(t, 0)
		time.Sleep(10 * time.Second)
		talk(t, invited(t, w, "carol"), s.bob, "without the founder")
		revoke(t, w, "alice", "enough")
		s.alice.isPutOut(t, "enough")
	})
}

func TestThreeNodesWorkThroughEachReboot(t *testing.T) {
	testenv.Extended(t)
	club(t, func(t *testing.T, w *swarmtest.World) {
		grow(t, w, 3, pause)
		s := &stream{alice: invited(t, w, "alice"), bob: invited(t, w, "bob")}
		for i := range 3 {
			w.Crash(t, i)
			began := time.Now()
			if got := s.relays(t); got != 2 || time.Since(began) > 20*time.Second {
				t.Errorf("without node %d: got %d relays after %v of fake time, want 2 within 20 s", i, got,
					time.Since(began))
			}
			s.check(t)
			w.Restart(t, i)
			time.Sleep(5 * time.Second)
		}
		if got := s.relays(t); got != 3 {
			t.Errorf("got a path of %d relays with all nodes up, want 3", got)
		}
	})
}

func TestRestoreOnOneMachineHasEverythingAcknowledged(t *testing.T) {
	testenv.Extended(t)
	for name, host := range map[string]string{"same address": "node-0", "new address": "elsewhere"} {
		t.Run(name, func(t *testing.T) {
			testenv.LongExcept(t, "new_address")
			club(t, func(t *testing.T, w *swarmtest.World) {
				w.Honest = false // alice notices that her last messages are gone
				s := &stream{alice: invited(t, w, "alice"), bob: invited(t, w, "bob")}
				invited(t, w, "mallory").stop()
				revoke(t, w, "mallory", "")
				if host == "elsewhere" {
					grow(t, w, 5, pause) // node 0 then lacks a replica of some swarm
				}
				s.bob.stop()
				for range 3 {
					s.write(t)
				}
				noise := make(chan struct{})
				go func() {
					defer close(noise)
					for range 20 {
						s.alice.writes(t, s.alice.id(), "during the backup")
						time.Sleep(10 * time.Millisecond)
					}
				}()
				backup, err := w.SaveBackup(patient(t))
				must(t, "back up", err)
				<-noise
				s.alice.stop() // so that she cannot store anything again
				id := w.ClusterFile().ID

				w.Restore(t, backup, host)
				if w.ClusterFile().ID != id {
					t.Fatal("the cluster has another identity")
				}
				if host == "elsewhere" {
					link := w.ClusterFile().Link().String()
					s.bob.cfg, err = s.bob.cfg.WithLink(patient(t), link)
					must(t, "follow the new link", err)
					s.alice.cfg.Cluster = s.bob.cfg.Cluster
				}
				s.bob.reopen(t)
				s.check(t)
				wantNoStrangers(t, w)
				if r, err := w.Roster(t.Context()); err != nil || len(r.Users) != 3 || r.Admitted() != 2 {
					t.Errorf("got roster %+v, %v; want two users and a revoked one", r, err)
				}
				s.alice.reopen(t)
				if host != "elsewhere" {
					grow(t, w, 3, pause)
				}
				s.write(t)
				s.check(t)
				talk(t, invited(t, w, "carol"), s.bob, "after the restore")
			})
		})
	}
}

func TestDirectoryRecoveryKeepsTheUsers(t *testing.T) {
	club(t, func(t *testing.T, w *swarmtest.World) {
		alice := invited(t, w, "alice")
		must(t, "recover", w.ChangeSigners(patient(t), 0, node.SignerChange{Recover: true}))
		bob := invited(t, w, "bob")
		w.Off(t, time.Second)
		talk(t, alice, bob, "still here")
		if got := statusProblems(t, w, 0); strings.TrimSpace(got) != "" {
			t.Errorf("got problems:\n%s", got)
		}
	})
}
