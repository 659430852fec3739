package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// waitSigned waits until a node has a directory that a set of signers signed, and returns it.
func (n *testNode) waitSigned(set uint32) *directory.Directory {
	n.c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	d, _, err := n.node.WatchDirectory(ctx, uint64(set)*directory.VersionsPerSet-1)
	if err != nil {
		have, signed := n.node.Directory()
		n.c.t.Fatalf("no directory of set %d: %v; has version %d, sets %d", set, err, have.Version,
			len(signed.Sets))
	}
	return d
}

// change has the admin key sign a change of the signers, at a node.
func (n *testNode) change(c SignerChange) uint32 {
	n.c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	set, err := n.node.NextSigners(c)
	if err != nil {
		n.c.t.Fatal(err)
	}
	set.Votes = []directory.Signature{set.Vote(n.c.file.ID, directory.AdminSigner, signingKeyOf("admin"))}
	for ; ; time.Sleep(10 * time.Millisecond) {
		if err = n.node.AppointSigners(ctx, set); !errors.Is(err, fault.Unavailable) {
			break
		}
	}
	if err != nil {
		n.c.t.Fatal(err)
	}
	return set.Number
}

// waitMembers waits until the directory's group has exactly the given members, all with a vote.
func (c *testCluster) waitMembers(at *testNode, want ...*testNode) {
	c.t.Helper()
	var last string
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		g := at.node.dir.Replica()
		if g == nil {
			continue
		}
		servers, _, err := g.Raft().Servers()
		good := err == nil && len(servers) == len(want)
		for _, n := range want {
			good = good && g.Has(n.node.ID())
		}
		for _, s := range servers {
			good = good && !s.NonVoter
		}
		last = fmt.Sprint(servers, err)
		if good {
			return
		}
	}
	c.t.Fatalf("members of the directory: got %s, want %d others", last, len(want))
}

func TestDirectoryGroupGrowsAndShrinks(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 5, 1)
		ids := func(nodes ...int) (out []ident.NodeID) {
			for _, i := range nodes {
				out = append(out, c.nodes[i].node.ID())
			}
			return out
		}
		set := c.nodes[0].change(SignerChange{Remove: ids(0), Add: ids(1)})
		c.nodes[2].waitSigned(set)
		c.waitMembers(c.nodes[1], c.nodes[1])
		set = c.nodes[0].change(SignerChange{Add: ids(0, 2)})
		for _, n := range c.nodes {
			n.waitSigned(set)
		}
		c.waitMembers(c.nodes[0], c.nodes[0], c.nodes[1], c.nodes[2])
		set = c.nodes[4].change(SignerChange{Add: ids(3, 4)})
		c.nodes[4].waitSigned(set)
		c.waitMembers(c.nodes[4], c.nodes...)
		set = c.nodes[1].change(SignerChange{Remove: ids(0, 2)})
		for _, n := range c.nodes {
			n.waitSigned(set)
		}
		c.waitMembers(c.nodes[3], c.nodes[1], c.nodes[3], c.nodes[4])
		c.nodes[3].waitSigned(c.nodes[1].change(SignerChange{Renew: true}))
	})
}

func TestStatusSaysWhenTheAdminKeyIsNeeded(t *testing.T) {
	for number, want := range map[uint32]string{0: "", 50: "", 92: "7 more times",
		99:  "until the admin key has signed",
		100: "", 199: "until the admin key has signed"} {
		got := signerRenewalProblems(&directory.SignerSet{Number: number})
		if (len(got) > 0) != (want != "") || len(got) > 0 && !strings.Contains(got[0].What, want) {
			t.Errorf("set %d: got %v, want %q", number, got, want)
		}
	}
}

// Three of five signers are gone for good: nobody can sign a version any more, nor change the signers.
func TestDirectoryIsRecoveredWithTheAdminKey(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 5, 5)
		m := newMailbox("alice")
		m.genesis(t, c.nodes[0].node)
		old, _ := c.nodes[0].node.Directory()
		gone := []ident.NodeID{c.nodes[2].node.ID(), c.nodes[3].node.ID(), c.nodes[4].node.ID()}
		for _, n := range c.nodes[2:] {
			n.crash()
		}
		c.nodes[1].crash() // away while it happens
		set := c.nodes[0].change(SignerChange{Remove: append(gone, c.nodes[1].cfg.id()), Recover: true})
		first := c.nodes[0].waitSigned(set)
		if len(first.Nodes) != 5 || len(first.Swarms) != len(old.Swarms) || first.Previous == [32]byte{} {
			t.Errorf("got %d nodes and %d swarms, want all of before", len(first.Nodes), len(first.Swarms))
		}
		c.nodes[1].start()
		c.nodes[1].waitSigned(set)
		set = c.nodes[1].change(SignerChange{Add: []ident.NodeID{c.nodes[1].node.ID()},
			Remove: []ident.NodeID{c.nodes[0].node.ID()}})
		c.nodes[0].waitSigned(set)
		c.waitMembers(c.nodes[1], c.nodes[1])

		// What was believed gone comes back as a majority of the old signers. It must not go on without the
		// others.
		for _, n := range c.nodes[2:] {
			n.start()
		}
		for _, n := range c.nodes[2:] {
			n.waitSigned(set)
		}
		c.waitMembers(c.nodes[1], c.nodes[1])
	})
}
