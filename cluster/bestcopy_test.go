package cluster

import (
	"bytes"
	"context"
	"io"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
	pb "github.com/starling-swarm/starling/proto/starling/v1"
)

// editedStatus changes what a node tells of its replicas.
type editedStatus struct {
	grpc.ServiceRegistrar
	pb.NodesServer
	edit func(*pb.GroupStatus)
}

func (s *editedStatus) RegisterService(desc *grpc.ServiceDesc, impl any) {
	if nodes, ok := impl.(pb.NodesServer); ok {
		s.NodesServer, impl = nodes, s
	}
	s.ServiceRegistrar.RegisterService(desc, impl)
}

func (s *editedStatus) Status(ctx context.Context, q *pb.StatusRequest) (*pb.StatusResponse, error) {
	resp, err := s.NodesServer.Status(ctx, q)
	for _, g := range resp.GetGroups() {
		s.edit(g)
	}
	return resp, err
}

func (n *testNode) editStatus(edit func(*pb.GroupStatus)) {
	n.intercept = func(s grpc.ServiceRegistrar) grpc.ServiceRegistrar {
		return &editedStatus{ServiceRegistrar: s, edit: edit}
	}
}

// loseMajorityAfterADeposal leaves two of five replicas. The deposed leader has the longer log, and only the other
// has the acknowledged message 0.
func loseMajorityAfterADeposal(t *testing.T) (c *testCluster, m *mailbox, deposed, current *testNode,
	lost Removal) {
	c = prepareCluster(t, 5, 5, func(_ int, cfg *Config) { cfg.Swarms, cfg.Replication = 1, 5 })
	for _, n := range c.nodes {
		n.start()
	}
	c.waitReady()
	m = newMailbox("alice")
	m.genesis(t, c.nodes[0].node)
	time.Sleep(100 * time.Millisecond)
	replicas := c.replicasOf(m)
	deposed, current = replicas[0], replicas[1]
	for _, n := range replicas[1:] {
		n.faults.Cut(true)
	}
	for range 20 { // each barrier is an entry of its own
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		_ = deposed.node.swarms.Replica(1).Raft().Barrier(ctx)
		cancel()
	}
	deposed.crash()
	for _, n := range replicas[1:] {
		n.crash()
		n.faults.Cut(false)
		n.start()
	}
	c.waitReady()
	m.sendUntilDone(t, current.node, 0)
	time.Sleep(time.Second)
	lost.Lost = true
	for _, n := range replicas[2:] {
		lost.Nodes = append(lost.Nodes, n.cfg.id())
		n.crash()
	}
	time.Sleep(10 * time.Second)
	deposed.start()
	time.Sleep(10 * time.Second)
	long, late := deposed.node.swarms.Replica(1).Raft().LastPosition(), current.node.swarms.Replica(1).Raft().LastPosition()
	if long.Index <= late.Index || long.Term >= late.Term {
		t.Fatalf("the logs end at %+v and %+v, want the longer one in an older term", long, late)
	}
	return c, m, deposed, current, lost
}

func TestLaterTermBeatsALongerLog(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c, m, deposed, current, lost := loseMajorityAfterADeposal(t)
		for _, at := range []*testNode{deposed, current} {
			b, err := at.node.OpenBackup(t.Context(),
				SignPermit(signingKeyOf("admin"), c.file.ID, at.cfg.id(), time.Now()))
			if err != nil {
				t.Fatal(err)
			}
			if state, err := io.ReadAll(b.Swarms[0].State); err != nil || !bytes.Contains(state, body(0)) {
				t.Errorf("got %v and a backup without the acknowledged message", err)
			}
			b.Close()
		}
		own, err := deposed.node.AcceptCopy(t.Context(), 1, true)
		if err != nil {
			t.Fatal(err)
		}
		if other := (&SwarmStatus{Replicas: own.Others}).bestCopy(); own.Term == 0 || other.LastTerm <= own.Term {
			t.Errorf("the operator sees the terms %d here and %d elsewhere", own.Term, other.LastTerm)
		}

		c.remove(lost, time.Minute)
		c.wantShape(t, m, 1, 2, 2, 1)
	})
}

// A replica that is closing, in order to restart the swarm, cannot read the term of its last entry.
func TestUnknownTermDoesNotLoseToALongerLog(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c, m, _, current, lost := loseMajorityAfterADeposal(t)
		current.crash()
		current.editStatus(func(g *pb.GroupStatus) { g.LastTerm = 0 })
		current.start()
		time.Sleep(10 * time.Second)
		c.remove(lost, time.Minute)
		c.wantShape(t, m, 1, 2, 2, 1)
	})
}
