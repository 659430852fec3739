package stories

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/transport/rpc"
)

func nodeConfig(t *testing.T, w *swarmtest.World, i int) node.Config {
	t.Helper()
	plan := node.Plan{Out: w.Dir()}
	loaded, err := node.Load(node.Layers{File: filepath.Join(plan.NodeDir(i+1), node.ConfigFile)})
	must(t, "load the configuration", err)
	return loaded.Config
}

// newAdminKey replaces the key with which the world's operator signs.
func newAdminKey(w *swarmtest.World) (private.SigningKey, error) {
	path := filepath.Join(w.Dir(), node.AdminKeyFile)
	if err := os.Remove(path); err != nil {
		return private.SigningKey{}, err
	}
	return node.NewIdentity(path)
}

// recoverAdmin has the given signers vote for a new admin key.
func recoverAdmin(t *testing.T, w *swarmtest.World, voters ...int) {
	t.Helper()
	key, err := newAdminKey(w)
	must(t, "make a key", err)
	for _, i := range voters {
		own, err := node.ReadIdentity(nodeConfig(t, w, i).IdentityFile)
		must(t, "read the node's key", err)
		must(t, "vote", w.Amend(patient(t), i, func(k *node.AdminKeys) {
			k.Next.Keys = []directory.AdminKey{{Name: "recovered", Key: key.Public()}}
			signer := uint8(slices.Index(k.Signers, w.Nodes()[i].ID))
			k.Next.Votes = []directory.Signature{k.Next.Vote(k.Cluster, signer, own)}
		}))
	}
	time.Sleep(time.Second)
}

func TestSignersCarryOnAfterTheFounderDiesWithTheKey(t *testing.T) {
	testenv.Extended(t)
	club(t, func(t *testing.T, w *swarmtest.World) {
		w.Honest = false // devices may take the removal of a lost node for a restore
		grow(t, w, 3, pause)
		alice, bob := invited(t, w, "alice"), invited(t, w, "bob")
		talk(t, alice, bob, "before")
		bob.stop()
		w.Crash(t, 0)
		recoverAdmin(t, w, 1, 2)
		must(t, "remove the founder's node", w.RemoveNodes(patient(t), true, 0))
		w.Join(t)
		healthy(t, w, 3)
		carol := invited(t, w, "carol")
		talk(t, alice, carol, "welcome")

		// The new key also recovers the directory and restores the cluster, and a device that was away follows.
		w.Crash(t, 2)
		w.Crash(t, 3)
		must(t, "remove most signers", w.RemoveNodes(patient(t), true, 2, 3))
		bob.reopen(t)
		talk(t, bob, alice, "after")
		backup, err := w.SaveBackup(patient(t))
		must(t, "save a backup", err)
		w.Restore(t, backup, w.NodeHost(1))
		talk(t, alice, bob, "restored")
	})
}

func TestSurvivorsContinueUnderALinkThatUsersAccept(t *testing.T) {
	testenv.Extended(t)
	for name, c := range map[string]struct {
		nodes int
		lost  []int
	}{
		"one of two":  {2, []int{0}},
		"two of four": {4, []int{0, 1}},
	} {
		t.Run(name, func(t *testing.T) {
			club(t, func(t *testing.T, w *swarmtest.World) {
				w.Honest = false
				grow(t, w, c.nodes, pause)
				continueUnderNewLink(t, w, c.lost)
			})
		})
	}
}

func continueUnderNewLink(t *testing.T, w *swarmtest.World, lost []int) {
	alice, bob := invited(t, w, "alice"), invited(t, w, "bob")
	talk(t, alice, bob, "before")
	bob.stop()
	alice.stored(t, alice.writes(t, bob.id(), "waiting"))
	oldLink := alice.ClusterLink()
	time.Sleep(15 * time.Second) // nodes that do not sign poll for new users
	for _, i := range lost {
		w.Crash(t, i)
	}
	survivors := running(w)
	first := nodeConfig(t, w, survivors[0])
	start := func(i int) { // it is not ready before the lost nodes are removed
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if err := w.Embedded.Restart(ctx, i); !w.Nodes()[i].Running {
			t.Fatalf("start node %d: %v", i, err)
		}
	}
	makeKey := func() (private.SigningKey, error) { return newAdminKey(w) }
	if _, err := node.Refound(first, makeKey); !errors.Is(err, node.ErrRunning) {
		t.Fatalf("refound a running node: got %v, want ErrRunning", err)
	}
	w.Stop(t, survivors[0])
	file, err := node.Refound(first, makeKey)
	must(t, "refound", err)
	start(survivors[0])
	for _, i := range survivors[1:] {
		w.Stop(t, i)
		dial := func(ctx context.Context, _, addr string) (net.Conn, error) { return w.Dialer("operator")(ctx, addr) }
		_, err := node.FollowSuccessor(patient(t), nodeConfig(t, w, i), file.Link(), dial)
		must(t, "follow", err)
		start(i)
	}
	must(t, "remove the lost nodes", w.RemoveNodes(patient(t), true, lost...))
	healthy(t, w, len(survivors))

	// Neither the nodes nor a link that is merely used make a device follow.
	link, version := file.Link().String(), alice.Net().Version
	if err := alice.UpdateCluster(patient(t), link); !errors.Is(err, client.ErrNewAdmin) {
		t.Errorf("UpdateCluster: got %v, want ErrNewAdmin", err)
	}
	bob.cfg, err = bob.cfg.WithLink(patient(t), link)
	must(t, "fetch the cluster file", err)
	bob.reopen(t)
	time.Sleep(2 * time.Minute)
	for _, d := range []*device{alice, bob} {
		if news, err := d.LinkNews(t.Context(), link); err != nil || !news.NewAdmin || d.Net().Version > version {
			t.Fatalf("%s follows without consent: %+v, %v", d.cfg.Label, news, err)
		}
		if err := d.SyncToHeads(patient(t)); !errors.Is(err, client.ErrNewAdmin) {
			t.Errorf("%s syncs before the link is accepted: got %v, want ErrNewAdmin", d.cfg.Label, err)
		}
	}

	must(t, "accept", alice.AcceptNewLink(patient(t), link))
	must(t, "accept", bob.AcceptNewLink(patient(t), link))
	talk(t, alice, bob, "after")
	bob.wantTexts(t, alice.id(), "before", "waiting", "after")
	alice.stop()
	alice.reopen(t) // with the old cluster file in its configuration
	talk(t, invited(t, w, "carol"), alice, "I am new")
	if got, err := directory.ParseLink(alice.ClusterLink()); err != nil || got.AdminKey != file.RootKey() {
		t.Errorf("got link %+v, %v, want the new admin key", got, err)
	}
	if err := alice.UpdateCluster(patient(t), oldLink); !errors.Is(err, client.ErrNewAdmin) {
		t.Errorf("the old link: got %v, want ErrNewAdmin", err)
	}
}

func TestRestoreByAnEndedKeyIsReportedAndALaterKeyRestores(t *testing.T) {
	testenv.Extended(t)
	club(t, func(t *testing.T, w *swarmtest.World) {
		w.Honest = false
		alice, away := invited(t, w, "alice"), invited(t, w, "away")
		talk(t, alice, away, "before")
		backup, err := w.SaveBackup(patient(t))
		must(t, "save a backup", err)
		away.stop()
		recoverAdmin(t, w, 0)
		later, err := node.ReadIdentity(filepath.Join(w.Dir(), node.AdminKeyFile))
		must(t, "read the new key", err)
		alice.stop()
		alice.reopen(t)
		time.Sleep(time.Minute)
		reported := func() bool {
			time.Sleep(2 * time.Minute)
			conn, err := rpc.DialNode(w.Nodes()[0].ID, w.ClusterFile().Bootstrap[0].ClientAddrs, w.Net.Host("alice").DialContext)
			must(t, "dial", err)
			defer conn.Close()
			_, _, err = rpc.DirectoryVersion(patient(t), conn) // as a device that diagnoses its connection
			must(t, "probe", err)
			s, err := w.Status(patient(t), 0)
			must(t, "status", err)
			return slices.ContainsFunc(s.Problems, func(p node.StatusProblem) bool { return strings.Contains(p.Try, "signer renew") })
		}
		w.Restore(t, backup, w.NodeHost(0))
		if !reported() {
			t.Error("status does not report that devices refuse the cluster")
		}
		w.RestoreBy(t, &node.Restorer{Admin: later}, backup, w.NodeHost(0))
		if reported() {
			t.Error("status reports a refusal after a restore with the later key")
		}
		away.reopen(t)
		talk(t, alice, away, "after")
	})
}
