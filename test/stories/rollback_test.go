package stories

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// swarmNodes returns the nodes that have a replica of swarm 1, and the others.
func swarmNodes(t *testing.T, w *swarmtest.World) (replicas, others []int) {
	s, err := w.Status(t.Context(), 0)
	must(t, "status", err)
	for i, n := range w.Nodes() {
		if slices.ContainsFunc(s.Swarms[1].Replicas,
			func(r node.ReplicaStatus) bool { return r.Node == n.ID.String() }) {
			replicas = append(replicas, i)
		} else {
			others = append(others, i)
		}
	}
	return replicas, others
}

func nodeName(i int) string { return fmt.Sprint("node-", i+1) }

func restartAll(t *testing.T, w *swarmtest.World, nodes ...int) {
	var g errgroup.Group
	for _, i := range nodes {
		g.Go(func() error { return w.Embedded.Restart(patient(t), i) })
	}
	must(t, "restart", g.Wait())
}

func statusProblems(t *testing.T, w *swarmtest.World, i int) (out string) {
	s, err := w.Status(t.Context(), i)
	must(t, "status", err)
	for _, p := range s.Problems {
		out += p.What + "\n"
	}
	return out
}

// Replica C is down while A and B acknowledge messages. B is rolled back, and B and C start before A, hours
// later. The sender stays offline, so only the nodes can recover the messages.
func TestMessagesArriveAfterOneNodeIsRolledBack(t *testing.T) {
	testenv.Extended(t)
	cfg := node.EmbeddedConfig{Swarms: 1, StampDifficulty: 8}
	swarmtest.Bubble(t, cfg, func(t *testing.T, w *swarmtest.World) {
		w.Honest = false // devices may notice that what was acknowledged is gone
		alice, bob, carol := create(t, w, "alice"), create(t, w, "bob"), create(t, w, "carol")
		alice.knows(t, bob)
		bob.knows(t, alice)
		group := alice.founds(t, bob)
		bob.stop()
		replicas, others := swarmNodes(t, w)
		a, b, c := replicas[0], replicas[1], replicas[2]
		data := func(i int) string { return filepath.Join(w.Dir(), nodeName(i), "data") }
		image := filepath.Join(t.TempDir(), "image")
		w.Crash(t, c)
		w.Crash(t, b)
		must(t, "copy", os.CopyFS(image, os.DirFS(filepath.Join(data(b), "swarms"))))
		w.Restart(t, b)

		direct, inGroup, request := numbered("direct", 60), numbered("group", 5), numbered("request", 5)
		for _, text := range direct {
			alice.stored(t, alice.writes(t, bob.id(), text))
		}
		for i := range inGroup {
			alice.stored(t, alice.writes(t, group, inGroup[i]))
			carol.stored(t, carol.writes(t, bob.id(), request[i]))
		}
		alice.stop()
		carol.stop()
		for _, i := range slices.Concat([]int{a, b}, others) {
			w.Crash(t, i)
			must(t, "forget receipts", os.RemoveAll(filepath.Join(data(i), "peers.json")))
		}
		swarms := filepath.Join(data(b), "swarms")
		must(t, "roll back", errors.Join(os.RemoveAll(swarms), os.Rename(image, swarms)))
		time.Sleep(3 * time.Hour)
		restartAll(t, w, slices.Concat([]int{b, c}, others)...)
		bob.reopen(t)
		time.Sleep(10 * time.Second)
		w.Restart(t, a)
		time.Sleep(time.Minute)

		for conversation, want := range map[string][]string{
			alice.id().String(): direct, group.String(): inGroup, carol.id().String(): request,
		} {
			got := slices.DeleteFunc(bob.texts(t, conversation),
				func(text string) bool { return !slices.Contains(want, text) })
			if !slices.Equal(got, want) {
				t.Errorf("bob has %q, want %q", got, want)
			}
		}
		if got := statusProblems(t, w, c); !strings.Contains(got, "messages stored again") {
			t.Errorf("got problems %q, want a report of the lost entries", got)
		}
	})
}

// Two of five nodes are gone for good, with two of a swarm's three replicas. The operator follows the guide.
func TestTwoLostNodesAreReplaced(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Swarms: 1}, func(t *testing.T, w *swarmtest.World) {
		w.Honest = false // no second replica confirms anything for a while
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		alice.knows(t, bob)
		send := func(text string, replicas int) {
			t.Helper()
			sent, ctx := alice.writes(t, bob.id(), text), patient(t)
			r, err := alice.Wait(ctx, sent.ID, client.StateStored)
			for ; err != nil && ctx.Err() == nil; time.Sleep(time.Second) { // few paths avoid the lost nodes
				r, err = alice.Wait(ctx, sent.ID, client.StateStored)
			}
			must(t, text, err)
			if r.Replicas != replicas {
				t.Errorf("%s: stored on %d replicas, want %d", text, r.Replicas, replicas)
			}
		}
		send("before", 2)
		time.Sleep(time.Minute)
		replicas, _ := swarmNodes(t, w)
		last, gone := replicas[0], replicas[1:]
		for _, i := range gone {
			w.Crash(t, i)
		}
		must(t, "stop", w.Embedded.Stop(last))
		// It is not ready before its copy is accepted.
		go func() { _ = w.Embedded.Restart(patient(t), last) }()
		time.Sleep(20 * time.Second)
		s, err := w.Status(t.Context(), last)
		must(t, "status", err)
		for _, i := range gone {
			if !slices.ContainsFunc(s.Nodes, func(n node.NodeStatus) bool {
				return n.ID == w.Nodes()[i].ID.String() && n.Name == nodeName(i)
			}) {
				t.Errorf("status has no node called %s: %+v", nodeName(i), s.Nodes)
			}
		}

		must(t, "accept", w.AcceptCopy(t.Context(), last, 1))
		time.Sleep(10 * time.Second)
		send("on the last copy", 1)
		lost := []ident.NodeID{w.Nodes()[gone[0]].ID, w.Nodes()[gone[1]].ID}
		must(t, "remove signers", w.ChangeSigners(patient(t), last, node.SignerChange{Remove: lost}))
		time.Sleep(10 * time.Second)
		for _, i := range gone {
			must(t, "remove", w.Order(patient(t), cluster.Remove, i))
			w.Join(t)
		}
		time.Sleep(2 * time.Minute)
		if got := statusProblems(t, w, last); got != "" {
			t.Errorf("got problems %q, want none", got)
		}
		w.Crash(t, last)
		send("after", 2)
		bob.gets(t, "after")
		if got, want := bob.texts(t, alice.id().String()), "on the last copy"; !slices.Contains(got, want) {
			t.Errorf("bob has %q, want %q among them", got, want)
		}
	})
}
