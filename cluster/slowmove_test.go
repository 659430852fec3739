package cluster

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	pb "github.com/starling-swarm/starling/proto/starling/v1"
)

// slowDigests delays the digests of frozen slots, as a long computation would.
type slowDigests struct {
	grpc.ServiceRegistrar
	pb.DirectoriesServer
}

func (s *slowDigests) RegisterService(desc *grpc.ServiceDesc, impl any) {
	if d, ok := impl.(pb.DirectoriesServer); ok {
		s.DirectoriesServer, impl = d, s
	}
	s.ServiceRegistrar.RegisterService(desc, impl)
}

func (s *slowDigests) Submit(ctx context.Context, q *pb.SubmitRequest) (*pb.SubmitResponse, error) {
	c, _ := dirstate.Decode(q.GetCommand())
	if r, ok := c.(*dirstate.SlotReport); ok && r.Digest != [32]byte{} {
		select {
		case <-time.After(8 * time.Second):
		case <-ctx.Done():
		}
	}
	return s.DirectoriesServer.Submit(ctx, q)
}

// moveFirstSlots orders the slots up to last from swarm 1 to swarm 2, and returns the test of their arrival.
func (c *testCluster) moveFirstSlots(t *testing.T, last ident.Slot) (arrived func(*directory.Directory) bool) {
	t.Helper()
	if err := c.order(Order{Verb: MoveSlots, Slots: Transfer{Last: last, To: 2}}); err != nil {
		t.Fatal(err)
	}
	return func(d *directory.Directory) bool { return d.Slots[0].Swarm == 2 && d.Moving == nil }
}

// uploadToFirstSlots stores photos in the first 32 slots.
func (c *testCluster) uploadToFirstSlots(t *testing.T, photos int) {
	t.Helper()
	for i := 0; photos > 0; i++ {
		if p := newPhoto(i); p.id.Slot() < 32 {
			uploadPhotos(t, c.replicasOf(p.mailbox)[0].node, i, i+1, time.Hour)
			photos--
		}
	}
}

func TestSlotsMoveIfTheirDigestsTakeLong(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := prepareCluster(t, 3, 1, func(_ int, cfg *Config) { cfg.Swarms = 2 })
		c.nodes[0].intercept = func(s grpc.ServiceRegistrar) grpc.ServiceRegistrar { return &slowDigests{ServiceRegistrar: s} }
		for _, n := range c.nodes {
			n.start()
		}
		c.waitReady()
		first, arrived := c.nodes[0].node, c.moveFirstSlots(t, 0)
		time.Sleep(25 * time.Second)
		if !hasProblem(t, first, "have been stalled") {
			t.Error("status does not show the stalled move")
		}
		waitFor(t, first, arrived, "the move")
		time.Sleep(time.Second)
		if hasProblem(t, first, "have been stalled") {
			t.Error("status shows a finished move as stalled")
		}
	})
}

func TestSlotsCrossASlowLineOnce(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		const photos = 3
		c := startForPhotos(t, 2, func(_ int, cfg *Config) { cfg.Swarms, cfg.Replication = 2, 1 })
		c.uploadToFirstSlots(t, photos)
		to := fmt.Sprint(slices.IndexFunc(c.nodes, func(n *testNode) bool { return n.node.swarms.Replica(2) != nil }))
		c.network.Shape(memnet.Quality{Rate: 256_000 / 8}, to)
		_, before := c.network.Host(to).Traffic()
		waitFor(t, c.nodes[0].node, c.moveFirstSlots(t, 31), "the move")
		if _, after := c.network.Host(to).Traffic(); after-before < photos*photoBytes || after-before > photos*photoBytes*13/10 {
			t.Errorf("got %d bytes, want about %d", after-before, photos*photoBytes)
		}
	})
}

func TestSlotsMoveBetweenReplicasOnSlowLines(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startForPhotos(t, 3, func(_ int, cfg *Config) { cfg.Swarms = 2 })
		c.uploadToFirstSlots(t, 1)
		time.Sleep(time.Second) // the last follower may still be fetching the uploads
		c.network.Shape(memnet.Quality{Rate: 1_000_000 / 8})
		waitFor(t, c.nodes[0].node, c.moveFirstSlots(t, 31), "the move")
	})
}
