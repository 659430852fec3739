package cluster

import (
	"errors"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/dirservice"
	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// After a restart of all nodes, the directory's new leader has not applied its log yet. A node that it rejected would
// exit for good.
func TestNewLeaderRejectsNoMemberBeforeItHasCaughtUp(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, 3)
		time.Sleep(70 * time.Minute) // for a snapshot that lacks the fourth node
		member := c.joins()
		d := &dirstate.Descriptor{Cluster: c.file.ID, Serial: 1 << 50, Node: member.node.dir.Entry(nil)}
		proof := dirservice.Proof(member.cfg.Secret, c.file.ID, d.Node.Key)
		registration := dirservice.Submission{From: d.Node.ID,
			Command: dirstate.Encode(dirstate.NewRegister(member.cfg.Identity, proof, d))}
		for _, n := range c.nodes {
			n.crash()
		}
		c.network.Shape(memnet.Quality{Delay: 20 * time.Millisecond})
		for _, n := range c.nodes[:3] {
			n.start()
		}
		for i := range 30_000 {
			_, err := c.nodes[i%3].node.dir.HandleSubmission(t.Context(), registration)
			if err == nil {
				return
			}
			if !errors.Is(err, fault.Unavailable) {
				t.Fatalf("got %v, want unavailable until the registration is accepted", err)
			}
			time.Sleep(time.Millisecond)
		}
		t.Error("the registration was not accepted")
	})
}
