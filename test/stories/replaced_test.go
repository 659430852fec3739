package stories

import (
	"os"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// running returns the numbers of the nodes that run.
func running(w *swarmtest.World) (nodes []int) {
	for i, n := range w.Nodes() {
		if n.Running {
			nodes = append(nodes, i)
		}
	}
	return nodes
}

// healthy waits until the cluster consists of count nodes, and has no moves and no problems.
func healthy(t *testing.T, w *swarmtest.World, count int) {
	t.Helper()
	for began := time.Now(); ; {
		time.Sleep(5 * time.Second)
		nodes := running(w)
		s, err := w.Status(t.Context(), nodes[len(nodes)-1])
		must(t, "status", err)
		listed := slices.DeleteFunc(s.Nodes, func(n node.NodeStatus) bool { return n.State == "removed" })
		if len(nodes) == count && len(listed) == count && len(s.Moves)+len(s.Problems) == 0 {
			return
		}
		if time.Since(began) > patience {
			t.Fatalf("got %d nodes of which %v run, moves %q and problems %q; want %d healthy nodes", len(listed),
				nodes, s.Moves, s.Problems, count)
		}
	}
}

// wipe deletes the data of a stopped node, and leaves its key and configuration.
func wipe(t *testing.T, w *swarmtest.World, i int) {
	t.Helper()
	must(t, "delete the data", os.RemoveAll(nodeConfig(t, w, i).DataDir))
}

// The ways in which a machine makes room for its successor.
var departures = map[string]func(t *testing.T, w *swarmtest.World, i int){
	"remove": func(t *testing.T, w *swarmtest.World, i int) {
		must(t, "remove", w.RemoveNodes(patient(t), false, i))
	},
	"lost": func(t *testing.T, w *swarmtest.World, i int) {
		w.Crash(t, i)
		w.Net.Partition(w.NodeHost(i))
		time.Sleep(10 * time.Second)
		must(t, "remove as lost", w.RemoveNodes(patient(t), true, i))
	},
	"replace": func(t *testing.T, w *swarmtest.World, i int) {
		w.Crash(t, i)
		time.Sleep(10 * time.Second)
		must(t, "replace", w.Order(patient(t), cluster.Remove, i))
	},
}

// replaceAll replaces the nodes of a cluster one after the other, each in its own way. Alice stays online, bob
// comes online once after each step, and carol only at the end.
func replaceAll(t *testing.T, w *swarmtest.World, ways ...string) {
	w.Honest = false // devices may take the removal of a lost node for a restore
	alice, bob, carol := invited(t, w, "alice"), invited(t, w, "bob"), invited(t, w, "carol")
	talk(t, alice, carol, "see you")
	quit(t, bob, carol)
	alice.stored(t, alice.writes(t, carol.id(), "kept"))
	for i, way := range ways {
		departures[way](t, w, i)
		time.Sleep(time.Second)
		w.Join(t)
		healthy(t, w, len(ways))
		bob.reopen(t)
		talk(t, alice, bob, way+" "+w.NodeHost(i))
		time.Sleep(90 * time.Second) // clients refresh their directory
		bob.stop()
	}

	bob.reopen(t)
	dave := invited(t, w, "dave")
	talk(t, dave, bob, "I am new")
	talk(t, alice, dave, "welcome")

	link, err := w.Link(running(w)[0])
	must(t, "get the link", err)
	carol.cfg, err = carol.cfg.WithLink(patient(t), link.String())
	must(t, "follow the new link", err)
	carol.reopen(t)
	carol.gets(t, "kept")
	talk(t, carol, dave, "I am back")
}

func TestEveryMachineOfAGrownClusterIsReplaced(t *testing.T) {
	testenv.Extended(t)
	club(t, func(t *testing.T, w *swarmtest.World) {
		grow(t, w, 3, pause)
		replaceAll(t, w, "remove", "lost", "replace")
	})
}

func TestEveryMachineOfAProvisionedClusterIsReplaced(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 4, Swarms: 1}, func(t *testing.T, w *swarmtest.World) {
		replaceAll(t, w, "replace", "replace", "replace", "replace")
	})
}

func TestEveryMachineIsReplacedInEachWay(t *testing.T) {
	testenv.Long(t)
	for way := range departures {
		t.Run(way, func(t *testing.T) {
			club(t, func(t *testing.T, w *swarmtest.World) {
				grow(t, w, 3, pause)
				replaceAll(t, w, way, way, way)
			})
		})
	}
}

// Node 1 joined when there was only the founder, so its configuration names no other node. The nodes that stay join
// while it is down, so that theirs do not name it either. They restart after they last saw it.
func TestNodeThatLostItsDataIsFoundWithoutItsSeeds(t *testing.T) {
	testenv.Extended(t)
	club(t, func(t *testing.T, w *swarmtest.World) {
		grow(t, w, 3, pause)
		w.Stop(t, 1)
		time.Sleep(5 * time.Second)
		w.Join(t)
		w.Join(t)
		w.Restart(t, 1)
		healthy(t, w, 5)
		must(t, "remove two nodes", w.RemoveNodes(patient(t), false, 0, 2))
		healthy(t, w, 3)

		w.Crash(t, 1)
		wipe(t, w, 1)
		w.Off(t, time.Second)
		w.Restart(t, 1)
		healthy(t, w, 3)
		talk(t, invited(t, w, "alice"), invited(t, w, "bob"), "still here")
	})
}

// The backup is made on a node that did not found the cluster, so the restored node has none of the first signers' keys.
func TestMachinesJoinAfterARestoreWithoutTheFounder(t *testing.T) {
	testenv.Extended(t)
	club(t, func(t *testing.T, w *swarmtest.World) {
		w.Honest = false
		grow(t, w, 2, pause)
		alice := invited(t, w, "alice")
		must(t, "remove the founder", w.RemoveNodes(patient(t), false, 0))
		healthy(t, w, 1)
		quit(t, alice)
		backup, err := w.SaveBackup(patient(t))
		must(t, "back up", err)
		w.Restore(t, backup, "elsewhere")
		grow(t, w, 3, pause)
		alice.cfg, err = alice.cfg.WithLink(patient(t), w.ClusterFile().Link().String())
		must(t, "follow the new link", err)
		alice.reopen(t)
		talk(t, invited(t, w, "bob"), alice, "after the restore")
	})
}
