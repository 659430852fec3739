package cluster

import (
	"crypto/subtle"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/transport/wire"
	pb "github.com/starling-swarm/starling/proto/starling/v1"
)

// tappedReplicas shows each message of the streams of the service Replicas to a function before it is sent.
type tappedReplicas struct {
	grpc.ServiceRegistrar
	tap func(proto.Message)
}

type tappedStream struct {
	grpc.ServerStream
	tap func(proto.Message)
}

func (s tappedStream) SendMsg(m any) error {
	s.tap(m.(proto.Message))
	return s.ServerStream.SendMsg(m)
}

func (r tappedReplicas) RegisterService(desc *grpc.ServiceDesc, server any) {
	tapped := *desc
	if desc == &pb.Replicas_ServiceDesc {
		tapped.Streams = slices.Clone(desc.Streams)
		for i, s := range desc.Streams {
			tapped.Streams[i].Handler = func(server any, stream grpc.ServerStream) error {
				return s.Handler(server, tappedStream{stream, r.tap})
			}
		}
	}
	r.ServiceRegistrar.RegisterService(&tapped, server)
}

// startWithLaggard starts three nodes, of which one is killed after some photos and misses others.
func startWithLaggard(t *testing.T, had, missed int, tap func(proto.Message)) (c *testCluster, leader, behind *testNode) {
	c = prepareCluster(t, 3, 3, func(_ int, cfg *Config) { cfg.Swarms, cfg.retainBytes = 1, 1 })
	for _, n := range c.nodes {
		n.intercept = func(s grpc.ServiceRegistrar) grpc.ServiceRegistrar { return tappedReplicas{s, tap} }
		n.start()
	}
	c.waitReady()
	replicas := c.replicasOf(newMailbox("any"))
	leader, behind = replicas[0], replicas[2]
	uploadPhotos(t, leader.node, 0, had/2, time.Hour)
	c.snapshot(t)
	uploadPhotos(t, leader.node, had/2, had, time.Hour) // these stay in its log
	time.Sleep(time.Second)
	behind.crash()
	uploadPhotos(t, leader.node, had, had+missed, time.Hour)
	c.snapshot(t)
	return c, leader, behind
}

func TestFollowerFetchesOnlyWhatItMissedAcrossRestarts(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	for _, restarted := range []string{"follower", "leader"} {
		t.Run(restarted, func(t *testing.T) {
			t.Parallel()
			testenv.Bubble(t, func(t *testing.T) {
				const had, missed, rate = 6, 8, mb / 2
				var sent atomic.Int64
				c, leader, behind := startWithLaggard(t, had, missed, func(m proto.Message) { sent.Add(int64(proto.Size(m))) })
				c.network.Shape(memnet.Quality{Delay: 10 * time.Millisecond, Rate: rate}, fmt.Sprint(slices.Index(c.nodes, behind)))
				behind.start()
				await(t, "half of the transfer", func() bool { return sent.Load() > missed*photoBytes/2 })
				replicas := behind.node.Status(t.Context()).Swarms[1].Replicas
				got := replicas[slices.IndexFunc(replicas, func(r ReplicaStatus) bool { return r.Node == behind.cfg.id() })]
				left := time.Duration(got.FetchTotalBytes-got.FetchedBytes) * time.Second / rate
				if got.FetchTotalBytes/photoBytes != missed || got.FetchedBytes < mb || (got.FetchLeft-left).Abs() > left/3 {
					t.Errorf("got status %+v, want half of %d photos and %v left", got, missed, left)
				}
				n := behind
				if restarted == "leader" {
					n = leader
				}
				n.crash()
				if sent.Load() >= missed*photoBytes {
					t.Fatal("the transfer has ended: the test missed its case")
				}
				n.start()
				c.waitReady()
				if missing := missingChunks(t, behind.node, 0, had+missed); missing > 0 || sent.Load() > missed*photoBytes*12/10 {
					t.Errorf("got %d chunks missing after %d bytes, want none after %d photos", missing, sent.Load(), missed)
				}
			})
		})
	}
}

func TestFetchedSnapshotWithForgedRecordsIsNotInstalled(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		var honest atomic.Bool
		c, leader, behind := startWithLaggard(t, 4, 1, func(m proto.Message) {
			if r, ok := m.(*pb.RecordsResponse); ok && !honest.Load() {
				body := r.Rows[0][100:]
				subtle.XORBytes(body, body, []byte{0xf1, 0x76, 0xec, 0x05, 0x01}) // which keeps the CRC
			}
		})
		c.network.Shape(memnet.Quality{Delay: 10 * time.Millisecond})
		behind.start()
		await(t, "the follower to reject it", func() bool { return hasProblem(t, leader.node, "fails verification") })
		if behind.node.Ready() == nil {
			t.Error("the follower is ready")
		}
		honest.Store(true)
		c.waitReady()
		if missing := missingChunks(t, behind.node, 0, 5); missing > 0 {
			t.Errorf("%d chunks are missing", missing)
		}
	})
}

func TestOnlyMembersOfASwarmFetchItsRecords(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startForPhotos(t, 3, func(_ int, cfg *Config) { cfg.Replication = 2 })
		replicas := c.replicasOf(newMailbox("any"))
		for _, n := range c.nodes {
			if n == replicas[0] {
				continue
			}
			p, err := n.node.peers.Peer(replicas[0].cfg.id())
			if err != nil {
				t.Fatal(err)
			}
			_, offered := p.OfferSnapshot(t.Context(), 1, wire.SnapshotOffer{Index: 1000})
			if offered == nil {
				t.Error("a node that does not lead has started a fetch")
			}
			for _, err := range []error{p.Records(t.Context(), 1, nil, false, nil), p.Outline(t.Context(), 1, "x", 0, io.Discard)} {
				if member := n == replicas[1]; errors.Is(err, fault.Denied) == member {
					t.Errorf("member %t: got %v", member, err)
				}
			}
		}
	})
}

// There are more of them than one request names.
func TestFollowerFetchesManySmallMessages(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		const count, size = 2*mailstore.MaxReferences + 100, 600
		var sent atomic.Int64
		c, leader, behind := startWithLaggard(t, 2, 0, func(m proto.Message) {
			if _, ok := m.(*pb.RecordsResponse); ok {
				sent.Add(int64(proto.Size(m)))
			}
		})
		m := newMailbox("alice")
		m.genesis(t, leader.node)
		for i := range count {
			store := envelope.Store{Namespace: envelope.Sync, TTL: 3600, Body: append(body(i), make([]byte, size)...)[:size]}
			if err := m.do(t, leader.node, m.own, 0, store).Err(); err != nil {
				t.Fatal(err)
			}
		}
		c.snapshot(t)
		behind.start()
		c.waitReady()
		got, want := behind.node.swarms.Replica(1).Raft().Snapshot(), leader.node.swarms.Replica(1).Raft().Snapshot()
		if got.Size != want.Size || sent.Load() < count*size || sent.Load() > count*size*12/10 {
			t.Errorf("got snapshot %+v after %d bytes of records, want %+v after about %d", got, sent.Load(), want, count*size)
		}
	})
}
