package cluster

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
	pb "github.com/starling-swarm/starling/proto/starling/v1"
)

// rosterCluster is a private cluster of three signers and a guard that is none.
type rosterCluster struct {
	*testCluster
	guard  *testNode
	sent   atomic.Int64 // bytes of the signers' answers to Roster
	forged atomic.Bool  // the first signer alters the reason of revocations

	trickles atomic.Bool // the first signer that is asked for a part delays each
	trickler atomic.Pointer[rosterTap]
}

// rosterTap stands before a signer's service Upkeep.
type rosterTap struct {
	grpc.ServiceRegistrar
	pb.UpkeepServer
	c      *rosterCluster
	signer int
}

func (r *rosterTap) RegisterService(desc *grpc.ServiceDesc, impl any) {
	if s, ok := impl.(pb.UpkeepServer); ok {
		r.UpkeepServer, impl = s, r
	}
	r.ServiceRegistrar.RegisterService(desc, impl)
}

func (r *rosterTap) Roster(ctx context.Context, q *pb.RosterRequest) (*pb.RosterResponse, error) {
	resp, err := r.UpkeepServer.Roster(ctx, q)
	if err == nil && r.signer == 0 && r.c.forged.Load() {
		forge := func(b []byte) []byte { return bytes.ReplaceAll(b, []byte("reason"), []byte("forged")) }
		digest := sha256.Sum256(forge(r.c.nodes[0].node.dir.Roster().Encode()))
		resp.Digest, resp.Part = digest[:], forge(resp.Part)
		if resp.Position != nil {
			resp.Position.Digest = digest[:]
		}
		for i, delta := range resp.Deltas {
			resp.Deltas[i] = forge(delta)
		}
	}
	if len(resp.GetPart()) > 0 && r.c.trickles.Load() {
		r.c.trickler.CompareAndSwap(nil, r)
		if r.c.trickler.Load() == r {
			err = retry.Sleep(ctx, 25*time.Second)
		}
	}
	r.c.sent.Add(int64(proto.Size(resp)))
	return resp, err
}

func userKey(i int) admission.Key { return admission.Key{1, byte(i >> 8), byte(i)} }

// startWithUsers restores a cluster with a roster, which is cheaper than enrolling. The guard is not started.
func startWithUsers(t *testing.T, users int) *rosterCluster {
	c := &rosterCluster{testCluster: startForPhotos(t, 1, func(_ int, cfg *Config) {
		cfg.Params.Options = directory.GrowingOptions().InviteOnlyFromTheStart()
	})}
	first, admin := c.nodes[0], signingKeyOf("admin")
	b, err := first.node.OpenBackup(t.Context(), SignPermit(admin, c.file.ID, first.cfg.id(), time.Now()))
	if err != nil {
		t.Fatal(err)
	}
	state, err := io.ReadAll(b.Swarms[0].State)
	b.Close()
	first.crash()
	roster := &admission.Roster{Serial: 1}
	for i := range users {
		roster.Users = append(roster.Users, admission.User{Key: userKey(i), Keeper: userKey(i), Label: "employees"})
	}
	first.cfg.Dir = t.TempDir()
	ticket := private.KeyOf([32]byte{1})
	if err := errors.Join(err, RestoreSwarm(first.cfg, 1, bytes.NewReader(state)),
		RestoreDirectory(first.cfg, admin, admin, b.Directory, roster)); err != nil {
		t.Fatal(err)
	}
	c.startSigner(first)
	await(t, "a join token", func() bool {
		return c.order(Order{Verb: Admit, Ticket: JoinTicket{Key: ticket.Signing().Public(),
			Until: unixms.Of(time.Now().Add(time.Hour)), Nodes: 3}}) == nil
	})
	c.startSigner(c.add(ticket))
	c.startSigner(c.add(ticket))
	if len(first.node.view.SignerNodes()) == 1 {
		first.waitSigned(first.change(SignerChange{Add: []ident.NodeID{c.nodes[1].cfg.id(), c.nodes[2].cfg.id()}}))
	}
	c.waitMembers(first, c.nodes...)
	time.Sleep(5 * time.Second)
	c.guard = c.add(ticket)
	c.sent.Store(0)
	return c
}

func (c *rosterCluster) startSigner(n *testNode) {
	signer := slices.Index(c.nodes, n)
	n.intercept = func(s grpc.ServiceRegistrar) grpc.ServiceRegistrar {
		return &rosterTap{ServiceRegistrar: s, c: c, signer: signer}
	}
	n.start()
	c.waitReady()
}

func (c *rosterCluster) revoke(t *testing.T, user int) {
	t.Helper()
	change := admission.Change{Verb: admission.Revoke, Cluster: c.file.ID, Subject: userKey(user), Text: "reason"}
	await(t, "a revocation", func() bool { return c.nodes[0].node.Enroll(t.Context(), change.Sign(signingKeyOf("admin"))) == nil })
	time.Sleep(100 * time.Millisecond) // until all signers have applied it
}

func (c *rosterCluster) awaitGuard(t *testing.T) {
	t.Helper()
	want, got := c.nodes[0].node.dir.Roster(), c.guard.node.dir.Roster
	await(t, "the guard's roster", func() bool { return got().Serial == want.Serial })
	if !bytes.Equal(got().Encode(), want.Encode()) {
		t.Fatal("the guard's roster differs from the signers'")
	}
}

func TestFullRosterCrossesASlowLineOnce(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startWithUsers(t, admission.MaxUsers)
		c.network.Shape(memnet.Quality{Delay: 25 * time.Millisecond, Rate: 256_000 / 8}, "3")
		c.guard.start()
		began := time.Now()
		for i := range 4 { // neither changes nor broken connections make it start over
			time.Sleep(20 * time.Second)
			c.revoke(t, i)
			if i == 2 {
				for _, signer := range []string{"0", "1", "2"} {
					c.network.Reset(signer, "3")
				}
			}
		}
		c.awaitGuard(t)
		size, sent := int64(len(c.guard.node.dir.Roster().Encode())), c.sent.Swap(0)
		t.Logf("a roster of %d bytes took %d bytes and %v", size, sent, time.Since(began))
		if sent > size*11/10 {
			t.Errorf("got %d bytes, want about %d", sent, size)
		}
		c.revoke(t, 10_000)
		c.awaitGuard(t)
		t.Logf("a revocation took %d bytes", c.sent.Load())
		if sent := c.sent.Load(); sent > 20_000 {
			t.Errorf("got %d bytes for a revocation, want under 20,000", sent)
		}
		if !hasProblem(t, c.nodes[0].node, "20000 users") {
			t.Error("status does not warn of the limit")
		}
	})
}

func TestSignerThatTricklesTheRosterIsPassedOver(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startWithUsers(t, admission.MaxUsers) // 45 minutes from that signer
		c.trickles.Store(true)
		c.guard.start()
		time.Sleep(4 * time.Minute)
		c.awaitGuard(t)
	})
}

func TestRosterNeedsTwoSignersAndStatusNamesWhoLags(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startWithUsers(t, 100)
		c.guard.start()
		c.waitReady()
		c.awaitGuard(t)
		lags := func() bool { return hasProblem(t, c.nodes[0].node, c.guard.cfg.id().Short()+" has an outdated list") }
		c.revoke(t, 0)
		if lags() {
			t.Error("status names a node that can catch up at once")
		}
		c.forged.Store(true)
		c.nodes[2].crash()
		c.revoke(t, 1)
		time.Sleep(20 * time.Second)
		if got := c.guard.node.dir.Roster().Admitted(); got != 99 || !lags() {
			t.Errorf("got %d users while two signers disagree, want 99 and a problem in the status", got)
		}
		c.nodes[2].start()
		c.awaitGuard(t)
	})
}

func TestNodeFetchesOnlyTheRosterChangesThatItMissed(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startWithUsers(t, 2000)
		c.guard.start()
		c.waitReady()
		c.awaitGuard(t)
		time.Sleep(time.Second) // until it is stored
		c.guard.crash()
		for i := range 40 {
			c.revoke(t, i)
		}
		c.sent.Store(0)
		c.guard.start()
		c.awaitGuard(t)
		if sent := c.sent.Load(); sent > 20_000 {
			t.Errorf("got %d bytes for 40 revocations, want under 20,000", sent)
		}
	})
}

func TestStatusWarnsBeforeTheListsAreFull(t *testing.T) {
	for _, c := range []struct{ users, nodes, want int }{{15_999, 799, 0}, {16_000, 799, 1}, {0, 800, 1}} {
		d := &directory.Directory{Nodes: slices.Repeat([]directory.Node{{State: directory.Removed}}, c.nodes)}
		r := &admission.Roster{Users: slices.Repeat([]admission.User{{RevokedAt: 1}}, c.users)}
		if got := limitProblems(d, r); len(got) != c.want {
			t.Errorf("%d users and %d nodes: got %v, want %d warnings", c.users, c.nodes, got, c.want)
		}
	}
}
