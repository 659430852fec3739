package cluster

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	pb "github.com/starling-swarm/starling/proto/starling/v1"
)

// falseExporter alters a node's answers to Export.
type falseExporter struct {
	grpc.ServiceRegistrar
	pb.SwarmsServer
	alter func(*pb.ExportResponse)
}

func (f *falseExporter) RegisterService(desc *grpc.ServiceDesc, impl any) {
	if s, ok := impl.(pb.SwarmsServer); ok {
		f.SwarmsServer, impl = s, f
	}
	f.ServiceRegistrar.RegisterService(desc, impl)
}

func (f *falseExporter) Export(ctx context.Context, q *pb.ExportRequest) (*pb.ExportResponse, error) {
	time.Sleep(100 * time.Millisecond) // or an endless export would stop fake time
	resp, err := f.SwarmsServer.Export(ctx, q)
	if err != nil {
		resp = new(pb.ExportResponse) // it answers where it should refuse
	}
	f.alter(resp)
	return resp, nil
}

// Whatever one replica says in any field of an export, the slots move with all their mail.
func TestFalseExportsOfOneReplicaOnlyDelay(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	changes := func(after uint64) []byte { return binary.BigEndian.AppendUint64([]byte{1}, after) }
	var counter atomic.Uint64
	for name, alter := range map[string]func(*pb.ExportResponse){
		"no rows": func(r *pb.ExportResponse) { r.Rows = nil },
		"other rows": func(r *pb.ExportResponse) {
			r.Rows = bytes.ReplaceAll(r.Rows, []byte("message"), []byte("forgery"))
		},
		"malformed rows":   func(r *pb.ExportResponse) { r.Rows = []byte("no rows at all") },
		"malformed cursor": func(r *pb.ExportResponse) { r.Cursor = []byte{7} },
		"cursor ahead":     func(r *pb.ExportResponse) { r.Rows, r.Cursor = nil, changes(math.MaxUint64-1) },
		"endless cursors":  func(r *pb.ExportResponse) { r.Cursor, r.Last = changes(counter.Add(1)), false },
		"never last":       func(r *pb.ExportResponse) { r.Last = false },
		"last at once":     func(r *pb.ExportResponse) { r.Rows, r.Last = nil, true },
		"never frozen":     func(r *pb.ExportResponse) { r.Frozen = 0 },
		"highest index":    func(r *pb.ExportResponse) { r.Index = math.MaxUint64 },
	} {
		t.Run(name, func(t *testing.T) {
			testenv.LongExcept(t, "other_rows", "malformed_rows", "endless_cursors")
			t.Parallel()
			testenv.Bubble(t, func(t *testing.T) { moveBesideAFalseExporter(t, alter) })
		})
	}
}

func moveBesideAFalseExporter(t *testing.T, alter func(*pb.ExportResponse)) {
	c := prepareCluster(t, 3, 3, func(_ int, cfg *Config) { cfg.Swarms = 2 })
	var faulty atomic.Pointer[testNode]
	var altered atomic.Int32
	for _, n := range c.nodes {
		n.intercept = func(s grpc.ServiceRegistrar) grpc.ServiceRegistrar {
			return &falseExporter{ServiceRegistrar: s, alter: func(r *pb.ExportResponse) {
				if faulty.Load() == n {
					altered.Add(1)
					alter(r)
				}
			}}
		}
		n.start()
	}
	c.waitReady()
	// The faulty node is asked first, and also exports the changes, because it leads.
	d, _ := c.nodes[0].node.Directory()
	for _, n := range c.nodes {
		if n.node.ID() == d.Swarms[0].Replicas[0] {
			faulty.Store(n)
		}
	}
	for id, leader := range map[ident.SwarmID]ident.NodeID{1: d.Swarms[0].Replicas[0],
		2: d.Swarms[0].Replicas[1]} {
		for _, n := range c.nodes {
			if g := n.node.swarms.Replica(id).Raft(); g.IsLeader() && n.node.ID() != leader {
				if err := g.TransferLeadershipTo(t.Context(), leader); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	time.Sleep(time.Second)
	first := c.nodes[0].node
	m := c.mailboxIn(t, first, 1)
	m.genesis(t, first)
	for i := range 5 {
		m.send(t, first, i)
	}
	if err := c.order(Order{Verb: MoveSlots,
		Slots: Transfer{First: m.id.Slot(), Last: m.id.Slot(), To: 2}}); err != nil {
		t.Fatal(err)
	}
	for _, n := range c.nodes {
		waitFor(t, n.node, func(d *directory.Directory) bool {
			w, _ := d.SwarmOf(m.id)
			return w.ID == 2
		}, fmt.Sprint("the move of slot ", m.id.Slot()))
	}
	m.sendUntilDone(t, first, 5)
	c.holds(t, m, 6)
	if altered.Load() == 0 {
		t.Error("the faulty node was never asked")
	}
}
