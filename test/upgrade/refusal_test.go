package upgrade

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/transport/netfault"
	"github.com/starling-swarm/starling/internal/transport/rpc"
	pb "github.com/starling-swarm/starling/proto/starling/v1"
)

func (w *world) nodeConfig(n int) node.Config {
	w.Helper()
	loaded, err := node.Load(node.Layers{File: filepath.Join(w.data(n), "..", "swarmd.yaml")})
	w.must(err)
	loaded.Config.AdminSocket, loaded.Config.Listen.Ops = "", ""
	return loaded.Config
}

// refuses runs a node that must end with target, and must leave its data as it was.
func (w *world) refuses(n int, target error) error {
	w.Helper()
	before := Hashes(w, w.data(n))
	one, err := node.New(w.nodeConfig(n), node.Options{Faults: netfault.Over(w.host), Logger: w.logger()})
	w.must(err)
	ctx, cancel := context.WithTimeout(w.Context(), 10*time.Second)
	defer cancel()
	if err = one.Run(ctx); !errors.Is(err, target) {
		w.Errorf("got %v, want %v", err, target)
	}
	if !maps.Equal(before, Hashes(w, w.data(n))) {
		w.Error("the data directory has changed")
	}
	return err
}

func TestNodeRefusesEachNewerFileBeforeAnyWrite(t *testing.T) {
	testenv.Extended(t)
	crc := func(b []byte) {
		b[0] = 99
		end := len(b) - 4
		binary.BigEndian.PutUint32(b[end:], crc32.Checksum(b[:end], crc32.MakeTable(crc32.Castagnoli)))
	}
	raise := map[string]func(b []byte){
		"node.json":                     func(b []byte) { b[bytes.Index(b, []byte(`"v": 1`))+5] = '9' },
		"replicas.bin":                  crc,
		"directory.bin":                 crc,
		"onion/onion-keys":              crc,
		"swarms/*/raft/log/wal-meta.db": crc,
		"swarms/*/raft/snapshots/*.snap": func(b []byte) {
			b[len("starling/v1/snapshot\x00")] = 99
			sum := sha256.Sum256(b[:len(b)-sha256.Size])
			copy(b[len(b)-sha256.Size:], sum[:])
		},
	}
	inFixture(t, SecondRelease, func(w *world) {
		for pattern, raise := range raise {
			files, _ := filepath.Glob(filepath.Join(w.data(3), pattern))
			if len(files) == 0 {
				w.Fatalf("the fixture has no %s", pattern)
			}
			old, err := os.ReadFile(files[0])
			w.must(err)
			b := bytes.Clone(old)
			raise(b)
			w.must(os.WriteFile(files[0], b, 0o600))
			w.Logf("%s: %v", pattern, w.refuses(3, node.ErrNewerData))
			w.must(os.WriteFile(files[0], old, 0o600))
		}
	})
}

// otherRelease answers as a node of another release does when it is asked for its directory or its status.
type otherRelease struct {
	pb.UnimplementedClientsServer
	pb.UnimplementedNodesServer
	signed []byte
	needs  directory.Protocol // of clients; 0: it does not ask
}

func (o otherRelease) Directory(_ context.Context, q *pb.DirectoryRequest) (*pb.DirectoryResponse, error) {
	r := &pb.DirectoryResponse{NodeTimeMs: time.Now().UnixMilli(), Version: 1 << 20}
	if q.GetCurrentProtocol() != 0 && q.GetCurrentProtocol() < uint32(o.needs) {
		return &pb.DirectoryResponse{OldestProtocol: uint32(o.needs)}, nil
	}
	if q.GetNewerThan() < r.Version {
		r.SignedDirectory = o.signed
	}
	return r, nil
}

func (o otherRelease) Status(context.Context, *pb.StatusRequest) (*pb.StatusResponse, error) {
	return &pb.StatusResponse{}, nil
}

// serve puts o in the place of a node.
func (w *world) serve(n int, o otherRelease) {
	w.Helper()
	cfg := w.nodeConfig(n)
	key, err := node.ReadIdentity(cfg.IdentityFile)
	w.must(err)
	identity, err := rpc.NewIdentity(key)
	w.must(err)
	forPeers, err := w.host.Listen("tcp", cfg.Listen.Peer)
	w.must(err)
	forClients, err := w.host.Listen("tcp", cfg.Listen.Client)
	w.must(err)
	peers := rpc.NewPeerListener(forPeers, rpc.PeerConfig{Identity: identity,
		Trust: func(ident.NodeID) rpc.Trust { return rpc.Member }})
	clients := rpc.NewClientListener(forClients, rpc.ClientConfig{Identity: identity})
	pb.RegisterNodesServer(peers.Server(), o)
	pb.RegisterClientsServer(clients.Server(), o)
	var serving sync.WaitGroup
	serving.Go(func() { _ = peers.Serve(w.Context()) })
	serving.Go(func() { _ = clients.Serve(w.Context()) })
	w.Cleanup(serving.Wait)
}

func (w *world) storedDirectory(n int) []byte {
	w.Helper()
	b, err := os.ReadFile(filepath.Join(w.data(n), "directory.bin"))
	w.must(err)
	return b
}

func TestNodeIsNotUpgradedWhileAnOutdatedOneRuns(t *testing.T) {
	for _, name := range []string{FirstRelease, SixthRelease} { // the oldest layout, and the newest
		t.Run(name, func(t *testing.T) {
			inFixture(t, name, func(w *world) {
				w.serve(5, otherRelease{})
				err := w.refuses(1, fault.ErrVersion)
				if cli.Describe(err).Exit != cli.ExitVersion || !strings.Contains(err.Error(), w.nodeConfig(5).Listen.Peer) {
					w.Errorf("got %v, want exit code 10 and the address of the node to stop", err)
				}
			})
		})
	}
}

// startNode runs one node with its recorded configuration until the test ends, and does not wait for it.
func (w *world) startNode(n int) *node.Node {
	w.Helper()
	one, err := node.New(w.nodeConfig(n), node.Options{Faults: netfault.Over(w.host), Logger: w.logger()})
	w.must(err)
	ended := make(chan error, 1)
	go func() { ended <- one.Run(w.Context()) }()
	w.Cleanup(func() { w.must(<-ended) })
	return one
}

func TestClientWaitsUntilTheLastNodeIsUpgraded(t *testing.T) {
	inFixture(t, SixthRelease, func(w *world) {
		first := w.startNode(1)
		for n := 2; n <= 4; n++ {
			w.startNode(n)
		}
		time.Sleep(time.Minute)
		alice := w.open("alice")
		w.hasRecordedMessages("alice", alice)
		w.run(alice)
		sent, err := alice.Send(w.ctx(), alice.Account().ID, client.Outgoing{Text: "note"})
		w.must(err)
		_, waited := alice.Wait(w.ctx(), sent.ID, client.StateStored)
		for _, err := range []error{first.Ready(), waited, alice.WaitOnline(w.ctx()), alice.SyncToHeads(w.ctx())} {
			named := func(n int) bool { return strings.Contains(err.Error(), w.nodeConfig(n).Listen.Peer) }
			if !errors.Is(err, fault.ErrVersion) || !named(5) || named(4) {
				w.Errorf("got %v, want a request to upgrade node 5 alone", err)
			}
		}

		w.must(w.startNode(5).WaitReady(w.ctx()))
		w.eventually(func() error {
			_, err := alice.Wait(w.ctx(), sent.ID, client.StateStored)
			return err
		})
	})
}

// The cached directory is from before the upgrade, and says nothing about the nodes as they are now.
func TestUnreachableClusterDoesNotCountAsOutdated(t *testing.T) {
	inFixture(t, SixthRelease, func(w *world) {
		alice := w.open("alice")
		w.run(alice)
		if err := alice.WaitOnline(w.ctx()); !errors.Is(err, fault.Unavailable) || errors.Is(err, fault.ErrVersion) {
			w.Errorf("got %v, want only Unavailable", err)
		}
	})
}

func TestClientSaysWhichSideToUpgrade(t *testing.T) {
	cases := map[string]struct {
		signed func(w *world) []byte
		needs  directory.Protocol
		want   string
	}{
		"refused protocol": {func(*world) []byte { return nil }, directory.CurrentProtocol + 1, "upgrade this device"},
		"older cluster":    {func(w *world) []byte { return w.storedDirectory(1) }, 0, "upgrade swarmd"},
		"newer cluster": {func(w *world) []byte {
			signed, err := directory.DecodeFormat1(w.storedDirectory(1))
			w.must(err)
			signed.Body[0], signed.Signatures = 99, nil
			file, err := node.ReadClusterFile(w.path("cluster", "cluster.json"))
			w.must(err)
			for n := range file.Signers {
				key, err := node.ReadIdentity(w.nodeConfig(n + 1).IdentityFile)
				w.must(err)
				signed.Signatures = append(signed.Signatures,
					directory.Signature{Signer: uint8(n), Sig: directory.Sign(key, signed.Body)})
			}
			return signed.Encode()
		}, 0, "from a newer release"},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			inFixture(t, FirstRelease, func(w *world) {
				for n := 1; n <= 4; n++ { // and one is down
					w.serve(n, otherRelease{signed: c.signed(w), needs: c.needs})
				}
				alice := w.open("alice")
				w.run(alice)
				sent, err := alice.Send(w.ctx(), alice.Account().ID, client.Outgoing{Text: "note"})
				w.must(err)
				_, waited := alice.Wait(w.ctx(), sent.ID, client.StateStored)
				for _, err := range []error{waited, alice.WaitOnline(w.ctx()), alice.SyncToHeads(w.ctx()),
					alice.ProbeNodes(w.ctx())} {
					if err == nil || cli.Describe(err).Exit != cli.ExitVersion || !strings.Contains(err.Error(), c.want) {
						w.Errorf("got %v, want exit code 10 and %q", err, c.want)
					}
				}
				if r, err := alice.Receipt(w.ctx(), sent.ID); err != nil || r.State != client.StateQueued {
					w.Errorf("got %+v, %v, want the message to stay queued", r, err)
				}
			})
		})
	}
}

func TestProfileThatDoesNotOpenIsNotLeftMigrated(t *testing.T) {
	inFixture(t, FirstRelease, func(w *world) {
		cfg := w.config("alice")
		before := Hashes(w, cfg.Dir)
		other, err := client.ParseClusterFile([]byte(w.text("cluster/cluster.json")))
		w.must(err)
		other.ID[0]++
		cfg.Cluster = other
		if _, err := client.Open(cfg); !errors.Is(err, fault.Denied) {
			w.Fatalf("open for another cluster: got %v, want Denied", err)
		}
		if after := Hashes(w, cfg.Dir); !maps.Equal(before, after) {
			w.Errorf("got files %x, want %x", after, before)
		}
		w.hasRecordedMessages("alice", w.open("alice"))
		if w.has("home/profiles/alice/store.db.before-upgrade") {
			w.Error("the old store outlasts a successful upgrade")
		}
	})
}

func TestExportHasAFormatAndANewerOneIsRefused(t *testing.T) {
	inFixture(t, SecondRelease, func(w *world) {
		var export bytes.Buffer
		w.must(client.Export(w.config("bob").Dir, "", &export))
		h, err := tar.NewReader(bytes.NewReader(export.Bytes())).Next()
		w.must(err)
		record := fmt.Sprintf("STARLING.format=%s\n", h.PAXRecords["STARLING.format"])
		newer := bytes.Replace(export.Bytes(), []byte(record), []byte("STARLING.format=9\n"), 1)
		err = client.Import(w.config("copy").Dir, bytes.NewReader(newer))
		if !errors.Is(err, fault.ErrNewer) || w.has("home/profiles/copy") {
			w.Fatalf("got %v, want the newer export refused and no profile", err)
		}
		w.must(client.Import(w.config("copy").Dir, &export))
		w.hasRecordedMessages("bob", w.open("copy"))
	})
}
