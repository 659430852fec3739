package cluster

import (
	"errors"
	"fmt"
	"testing"

	"github.com/starling-swarm/starling/cluster/internal/dirservice"
	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestGossipMetadataNeedsTheSecret(t *testing.T) {
	key := publicOf(keyOf("node"))
	m := meta{key: key, proof: dirservice.Proof(private.KeyOf([32]byte{1}), ident.ClusterID{2}, key),
		expect:   3,
		peerAddr: "host:1"}
	got, err := decodeMeta(m.encode())
	if err != nil || *got != m {
		t.Fatalf("round trip: got %+v, %v", got, err)
	}
	if dirservice.Proof(private.KeyOf([32]byte{1}), ident.ClusterID{3}, key) == m.proof ||
		dirservice.Proof(private.KeyOf([32]byte{2}), ident.ClusterID{2}, key) == m.proof {
		t.Error("a proof does not depend on cluster and secret")
	}
}

func FuzzDecodeMeta(f *testing.F) {
	m := meta{peerAddr: "host:1"}
	f.Add(m.encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if m, err := decodeMeta(b); err == nil && string(m.encode()) != string(b) {
			t.Error("what decodes must encode to the same bytes")
		}
	})
}

func TestMembersRefuseCommandsOfOthers(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, 3)
		n, from := c.nodes[0].node, c.nodes[1].node
		for name, cmd := range map[string]dirstate.Command{
			"reissue":          &dirstate.Reissue{},
			"found":            &dirstate.Found{Expect: 1, Swarms: 1, Replication: 1},
			"another's entry":  registerAs(c, 2, nil),
			"a stranger's own": registerAs(c, 7, nil),
		} {
			caller, want := from.ID(), fault.Denied
			if name == "a stranger's own" {
				caller, want = ident.NodeIDOf(keyBytes(7)), fault.Unauthenticated // it has no join token
			}
			_, err := n.dir.HandleSubmission(t.Context(),
				dirservice.Submission{From: caller, Command: dirstate.Encode(cmd), Expect: 3})
			if !errors.Is(err, want) {
				t.Errorf("%s: got %v, want %v", name, err, want)
			}
		}
	})
}

func keyBytes(i int) []byte { k := publicOf(keyOf(fmt.Sprint("node", i))); return k[:] }

func registerAs(c *testCluster, i int, change func(*directory.Node)) *dirstate.Register {
	key := signingKeyOf(fmt.Sprint("node", i))
	e := directory.Node{Key: key.Public(), Roles: directory.RoleStorage, State: directory.Alive,
		PeerAddr: "evil:1"}
	e.ID = ident.NodeIDOf(e.Key[:])
	return dirstate.NewRegister(key, [32]byte{}, &dirstate.Descriptor{Cluster: c.file.ID,
		Serial: 1 << 50, Node: e})
}
