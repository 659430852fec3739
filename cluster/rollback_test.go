package cluster

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/consensus/liar"
	"github.com/starling-swarm/starling/cluster/internal/dirservice"
	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
)

// rollback is a swarm in which lagging was down while intact and restored acknowledged lostMessages
// messages. All three are stopped, and restored has its disk from before those.
type rollback struct {
	*testCluster
	intact, restored, lagging *testNode
	box                       *mailbox
	cursor                    envelope.Seq // of a reader that has fetched everything
}

const lostMessages = 60

// newRollback calls beforeStop, if not nil, after the messages are acknowledged.
func newRollback(t *testing.T, nodes int, beforeStop func(*rollback)) *rollback {
	t.Helper()
	c := prepareCluster(t, nodes, nodes, func(_ int, cfg *Config) {
		cfg.Swarms, cfg.retainBytes = 1, 1
	})
	for _, n := range c.nodes {
		n.start()
	}
	c.waitReady()
	r := &rollback{testCluster: c, box: newMailbox("alice")}
	replicas := c.replicasOf(r.box)
	r.intact, r.restored, r.lagging = replicas[0], replicas[1], replicas[2]
	r.box.genesis(t, r.intact.node)
	time.Sleep(time.Second)
	r.lagging.crash()
	r.restored.crash()
	image := filepath.Join(t.TempDir(), "image")
	copyDir(t, image, r.restored.cfg.Dir)
	r.restored.start()
	for i := range lostMessages {
		r.cursor = r.box.sendUntilDone(t, r.intact.node, i)
	}
	if beforeStop != nil {
		beforeStop(r)
	}
	for _, n := range c.nodes {
		n.crash()
	}
	copyDir(t, r.restored.cfg.Dir, image)
	return r
}

func copyDir(t *testing.T, to, from string) {
	t.Helper()
	if err := errors.Join(os.RemoveAll(to), os.CopyFS(to, os.DirFS(from))); err != nil {
		t.Fatal(err)
	}
}

// fork starts all nodes but the intact one, and stores a message in the history that they begin.
func (r *rollback) fork(t *testing.T) {
	t.Helper()
	for _, n := range r.nodes {
		if n != r.intact {
			_ = os.Remove(filepath.Join(n.cfg.Dir, peerCacheFile)) // so that no peer knows
			n.start()
		}
	}
	r.waitReady()
	if seq := r.box.sendUntilDone(t, r.lagging.node, lostMessages); seq <= r.cursor {
		t.Errorf("new message has number %d, which a reader at %d would skip", seq, r.cursor)
	}
}

// compact stores enough that a snapshot of the swarm deletes all earlier entries from the logs.
func (r *rollback) compact(t *testing.T) {
	t.Helper()
	leader := r.replicasOf(r.box)[0].node
	for i := range 4 {
		filler := append(body(int(time.Now().UnixMilli())+i), make([]byte, 50_000)...)
		put := envelope.Store{Namespace: envelope.Application, TTL: 3600, Body: filler}
		if err := r.box.do(t, leader, r.box.own, 0, put).Err(); err != nil {
			t.Fatal(err)
		}
	}
	if err := leader.swarms.Replica(1).Raft().TakeSnapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Second)
}

// waitProblem waits until n's status has a problem that contains want.
func waitProblem(t *testing.T, n *Node, want string) {
	t.Helper()
	for began := time.Now(); !reportsProblem(t, n, want); time.Sleep(time.Second) {
		if time.Since(began) > patience {
			t.Fatalf("got problems %q, want %q", n.Status(t.Context()).Problems, want)
		}
	}
}

func reportsProblem(t *testing.T, n *Node, want string) bool {
	return slices.ContainsFunc(n.Status(t.Context()).Problems,
		func(p Problem) bool { return strings.Contains(p.What, want) })
}

// wantMessages checks that every replica has the first count messages, each once.
func (r *rollback) wantMessages(t *testing.T, count int) {
	t.Helper()
	r.waitReady()
	time.Sleep(time.Second)
	for _, n := range r.replicasOf(r.box) {
		var got, want []string
		for _, e := range r.box.fetch(t, n.node, 0) {
			got = append(got, string(e.Body))
		}
		for i := range count {
			want = append(want, string(body(i)))
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("node %s has %d messages, want each of %d once", n.node.ID().Short(), len(got), count)
		}
	}
}

func TestMailSurvivesARollbackThatNoPeerKnowsOf(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	compact := func(t *testing.T, r *rollback) { r.compact(t) }
	overtake := func(t *testing.T, r *rollback) { r.advance(t); r.compact(t) }
	for name, test := range map[string]struct {
		beforeStop, afterFork func(*testing.T, *rollback)
	}{
		"only in the log": {},
		"applied": {beforeStop: func(t *testing.T, r *rollback) {
			if err := r.intact.leave(); err != nil {
				t.Fatal(err)
			}
		}},
		"signatures are old":  {afterFork: func(*testing.T, *rollback) { time.Sleep(11 * time.Minute) }},
		"compacted":           {beforeStop: compact},
		"is sent a snapshot":  {afterFork: overtake},
		"compacted on all":    {beforeStop: compact, afterFork: overtake},
		"others have gone on": {afterFork: func(t *testing.T, r *rollback) { r.advance(t) }},
		"has a higher term": {beforeStop: func(t *testing.T, r *rollback) {
			for range 4 {
				leader := r.replicasOf(r.box)[0].node.swarms.Replica(1)
				if err := leader.Raft().TransferLeadership(t.Context()); err != nil {
					t.Fatal(err)
				}
				time.Sleep(5 * time.Second)
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			testenv.LongExcept(t, "applied", "compacted", "has_a_higher_term")
			t.Parallel()
			testenv.Bubble(t, func(t *testing.T) {
				r := newRollback(t, 3, func(r *rollback) {
					if test.beforeStop != nil {
						test.beforeStop(t, r)
					}
				})
				r.fork(t)
				if test.afterFork != nil {
					test.afterFork(t, r)
				}
				r.intact.start()
				waitProblem(t, r.lagging.node, "messages stored again: 60, refused: 0")
				r.wantMessages(t, lostMessages+1)

				r.intact.crash()
				r.intact.start()
				waitProblem(t, r.lagging.node, "to dismiss this, delete swarms/1.")
			})
		})
	}
}

// advance makes the log of the forked history longer than the lost one.
func (r *rollback) advance(t *testing.T) {
	for range 2 * lostMessages {
		r.box.sendUntilDone(t, r.lagging.node, lostMessages)
	}
}

// The intact node is away for so long that its replica moves to another node.
func TestMailSurvivesARollbackAndAMoveOfTheReplica(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		r := newRollback(t, 5, nil)
		r.fork(t)
		time.Sleep(dirservice.DeadAfter)
		waitFor(t, r.lagging.node, func(d *directory.Directory) bool {
			return atRest(d) && hosts(d, r.intact.cfg.id()) == 0
		}, "the replica to move")
		r.intact.start()
		waitProblem(t, r.lagging.node, "messages stored again: 60, refused: 0")
		r.wantMessages(t, lostMessages+1)
	})
}

// A node that has no replica of the swarm knows of the rollback.
func TestRolledBackReplicaElectsNoLeaderThatLags(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		r := newRollback(t, 5,
			func(*rollback) { time.Sleep(2 * (dirservice.ProbeInterval + peers.CacheInterval)) })
		for _, n := range r.nodes {
			if n != r.intact {
				n.start()
			}
		}
		waitProblem(t, r.lagging.node, "swarm 1: its replica was rolled back")
		time.Sleep(30 * time.Second)
		if _, led := r.lagging.node.swarms.Replica(1).Raft().Leader(); led {
			t.Fatal("the swarm elected a leader without the acknowledged messages")
		}
		r.intact.start()
		r.waitReady()
		r.holds(t, r.box, lostMessages)
		time.Sleep(5 * time.Second)
		if got := r.lagging.node.Status(t.Context()).Problems; len(got) > 0 {
			t.Errorf("got problems %q, want none", got)
		}
	})
}

func TestDirectoryGoesOnAfterARollback(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		r := newDirectoryRollback(t)
		r.intact.start()
		waitProblem(t, r.lagging.node, "directory: committed entries were lost")
		time.Sleep(time.Minute)
		if err := r.intact.node.Ready(); err != nil {
			t.Fatal(err)
		}
		r.restored.crash() // so that the rebuilt replicas have to vote
		time.Sleep(10 * time.Second)
		r.setQuota(t, r.intact, 64<<20)
		r.box.sendUntilDone(t, r.intact.node, lostMessages+1)
	})
}

// newDirectoryRollback returns a forked cluster whose intact node is down. That node's directory is of the
// abandoned history, and has a higher version than the others'.
func newDirectoryRollback(t *testing.T) *rollback {
	t.Helper()
	r := newRollback(t, 3, func(r *rollback) {
		time.Sleep(5 * time.Second)
		for i := range uint64(10) {
			r.setQuota(t, r.intact, (40+i)<<20)
		}
	})
	r.fork(t)
	r.setQuota(t, r.lagging, 60<<20) // the directory forks only once it has elected a leader
	return r
}

// setQuota orders a new quota at n, and waits until n's directory has it.
func (c *testCluster) setQuota(t *testing.T, n *testNode, quota uint64) {
	t.Helper()
	d, _ := n.node.Directory()
	o := Order{Verb: Limit, Params: d.Params, Cluster: c.file.ID, Serial: uint64(time.Now().UnixMilli())}
	o.Params.QuotaBytes = quota
	// The directory may still be electing a leader after a crash.
	for began := time.Now(); ; time.Sleep(time.Second) {
		err := n.node.Operate(t.Context(), SignOrder(signingKeyOf("admin"), o))
		if err == nil {
			break
		}
		if !errors.Is(err, fault.Unavailable) || time.Since(began) > time.Minute {
			t.Fatal(err)
		}
	}
	waitFor(t, n.node, func(d *directory.Directory) bool { return d.Params.QuotaBytes == quota }, "the limit")
	time.Sleep(time.Second)
}

// Nodes prefer the higher version, so an abandoned one must not outrank any that lists a rebuilt replica.
func TestRebuiltReplicaIsListedAboveTheAbandonedDirectory(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		r := newDirectoryRollback(t)
		r.intact.start()
		abandoned, _ := r.intact.node.Directory()
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		for version := uint64(0); ; {
			d, _, err := r.lagging.node.view.Wait(ctx, version)
			if err != nil {
				t.Fatalf("no directory lists the rebuilt replicas: %v", err)
			}
			version = d.Version
			if e, _ := d.Node(r.intact.cfg.id()); e.ReplicaIncarnation(1) == 0 {
				continue
			}
			if version <= abandoned.Version {
				t.Errorf("version %d lists a rebuilt replica, want one above %d", version, abandoned.Version)
			}
			return
		}
	})
}

// A leader with an abandoned directory does not bring back a name that its group has replaced.
func TestLeaderKeepsARebuiltReplicaThatItsDirectoryLacks(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		r := newRollback(t, 3, nil)
		r.fork(t)
		r.intact.start()
		time.Sleep(time.Minute)
		var abandoned []consensus.ServerID
		for _, n := range r.nodes {
			abandoned = append(abandoned, consensus.ServerID{Node: n.cfg.id()})
		}
		leader := r.replicasOf(r.box)[0].node
		g := leader.swarms.Replica(1).Raft()
		before, _, _ := g.Servers()
		_, err := leader.sup.Reconfigure(t.Context(), 1, g, abandoned, nil)
		if after, _, _ := g.Servers(); !errors.Is(err, fault.Stale) || !slices.Equal(after, before) {
			t.Errorf("got members %v, %v, want %v and a stale directory", after, err, before)
		}
	})
}

// One follower has seen the directory that justifies an entry, and the other has not. The leader and the first
// are a majority that elects nobody without the entry, so the second accepts it before it is committed.
func TestFollowerAcceptsTheEntryThatAMajorityHolds(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, 3)
		leader, holder, doubter := c.nodes[0], c.nodes[1], c.nodes[2]
		c.setQuota(t, holder, 40<<20)
		config := holder.node.swarms.Replica(1).Store().Config()
		c.setQuota(t, holder, 50<<20)
		doubter.crash() // it forgets the earlier directory
		doubter.start()
		c.waitReady()
		leader.crash()
		time.Sleep(20 * time.Second)
		synctest.Wait()

		held := holder.node.swarms.Replica(1).Raft()
		s, now := held.Stats(), unixms.Of(time.Now())
		config.Stamp, config.Number = statemachine.Stamp{Time: now, Clock: now}, config.Number+2
		a := liar.Append{Term: s.Term + laterTerms, Prev: s.LastIndex, PrevTerm: s.Term}
		a.Entries = []liar.Entry{{Term: a.Term, Data: liar.Commands(statemachine.EncodeCommand(&config))}}
		l := leader.lie(t, 1)
		if ok, err := l.Append(nameOf(doubter.cfg.id()), a); ok || err == nil {
			t.Fatalf("only the leader has the entry: got appended %v, %v, want it refused", ok, err)
		}
		for _, n := range []*testNode{holder, doubter} {
			if ok, err := l.Append(nameOf(n.cfg.id()), a); !ok || err != nil {
				t.Fatalf("node %s: got appended %v, %v, want it accepted", n.cfg.id().Short(), ok, err)
			}
		}

		// Only the entry itself overrules a follower's directory.
		nodes := []ident.NodeID{leader.cfg.id(), holder.cfg.id(), doubter.cfg.id()}
		offer := consensus.Offer{Leader: nodes[0], Index: s.LastIndex + 1,
			Digest: func() [32]byte { return *held.EntryDigest(s.LastIndex + 1) }}
		if !doubter.node.sup.HeldByMajority(1, nodes, offer) {
			t.Error("the entry does not count as held")
		}
		offer.Digest = func() [32]byte { return [32]byte{1} }
		if doubter.node.sup.HeldByMajority(1, nodes, offer) {
			t.Error("another entry in its place counts as held")
		}
		offer.Index, offer.Digest = 1, nil
		if doubter.node.sup.HeldByMajority(1, nodes, offer) {
			t.Error("an entry that cannot be compared counts as held")
		}
	})
}

// A rollback can leave a leader and its only follower with different directories of one version. An entry that
// rests on the leader's would stop the swarm, because the follower can neither accept it nor be elected.
func TestLeaderProposesNothingThatItsOnlyFollowerWouldReject(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	for name, abandoned := range map[string]func(d *directory.Directory, follower ident.NodeID){
		"a limit": func(d *directory.Directory, _ ident.NodeID) { d.Params.QuotaBytes = 77 << 20 },
		"a replica": func(d *directory.Directory, follower ident.NodeID) {
			w := &d.Swarms[0]
			w.Replicas = slices.DeleteFunc(w.Replicas, func(id ident.NodeID) bool { return id == follower })
			w.Leaving = follower
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testenv.Bubble(t, func(t *testing.T) {
				c := prepareCluster(t, 3, 3, func(_ int, cfg *Config) { cfg.Swarms = 1 })
				for _, n := range c.nodes {
					n.start()
				}
				c.waitReady()
				m := newMailbox("alice")
				replicas := c.replicasOf(m)
				leader, follower := replicas[0], replicas[1]
				m.genesis(t, leader.node)
				replicas[2].crash()
				time.Sleep(20 * time.Second)

				// Too far ahead for the signers to overtake, so that the difference lasts.
				const version = directory.VersionsPerSet / 2
				theirs := c.signVersion(t, leader, version, func(*directory.Directory) {})
				own := c.signVersion(t, leader, version,
					func(d *directory.Directory) { abandoned(d, follower.cfg.id()) })
				// With a delay, neither node fetches the other's directory first.
				c.network.Shape(memnet.Quality{Delay: time.Millisecond})
				synctest.Wait()
				if err := errors.Join(leader.node.view.Adopt(own), follower.node.view.Adopt(theirs)); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Minute)
				m.send(t, leader.node, 0)
			})
		})
	}
}

// signVersion returns a changed copy of a node's directory, signed by all founders.
func (c *testCluster) signVersion(t *testing.T, n *testNode, version uint64,
	change func(*directory.Directory)) *directory.Signed {
	t.Helper()
	_, current := n.node.Directory()
	d, err := current.Decode()
	if err != nil {
		t.Fatal(err)
	}
	d.Version = version
	change(d)
	signed := new(directory.Signed)
	if signed.Body, err = d.Encode(); err != nil {
		t.Fatal(err)
	}
	for i, id := range c.file.Founders().Nodes() {
		at := slices.IndexFunc(c.nodes, func(n *testNode) bool { return n.cfg.id() == id })
		signed.Signatures = append(signed.Signatures,
			directory.Signature{Signer: uint8(i), Sig: directory.Sign(c.nodes[at].cfg.Identity, signed.Body)})
	}
	return signed
}

// startCompacting starts five nodes that keep no log behind a snapshot, and returns the mailbox's replicas.
func startCompacting(t *testing.T) (*rollback, []*testNode) {
	c := prepareCluster(t, 5, 5, func(_ int, cfg *Config) { cfg.Swarms, cfg.retainBytes = 1, 1 })
	for _, n := range c.nodes {
		n.start()
	}
	c.waitReady()
	r := &rollback{testCluster: c, box: newMailbox("alice")}
	return r, c.replicasOf(r.box)
}

// A replica that merely lags raises no alarm, whether it is sent a snapshot or has been replaced.
func TestLaggingReplicaIsNotSalvaged(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		r, replicas := startCompacting(t)
		leader, away := replicas[0], replicas[2]
		r.box.genesis(t, leader.node)
		r.box.send(t, leader.node, 0)
		for _, absence := range []func(){
			func() { r.compact(t) },
			func() { time.Sleep(dirservice.DeadAfter + time.Minute) },
		} {
			time.Sleep(time.Second)
			away.crash()
			absence()
			away.start()
			time.Sleep(time.Minute)
			r.wantMessages(t, 1)
			if copies, _ := fs.Glob(os.DirFS(away.cfg.Dir), "swarms/*.*"); len(copies) > 0 {
				t.Errorf("got copies %q, want none", copies)
			}
		}
	})
}

// A replica looks up its newest mail before it installs a snapshot. The leader must answer that although it
// can commit nothing until the replica has caught up.
func TestLaggingReplicaCatchesUpWhenTheLeaderNeedsIt(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		r, replicas := startCompacting(t)
		leader, lost, away := replicas[0], replicas[1], replicas[2]
		r.box.genesis(t, leader.node)
		seqs := map[int]envelope.Seq{0: r.box.sendUntilDone(t, leader.node, 0)}
		time.Sleep(time.Second)
		away.crash()
		r.compact(t)
		lost.crash()
		time.Sleep(10 * time.Second)
		away.start()
		time.Sleep(dirservice.DeadAfter + time.Minute)
		seqs[1] = r.box.sendUntilDone(t, leader.node, 1)
		checkAll(t, r.box.fetch(t, away.node, seqs[1]), seqs)
	})
}

func TestStoresReportAReducedQuorum(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	inFakeTime(t, nil, func(t *testing.T, c *testCluster) {
		m, last := newMailbox("alice"), c.nodes[0]
		m.genesis(t, last.node)
		quorum := func(i int) int {
			m.sendUntilDone(t, last.node, i)
			req := &envelope.Request{Ops: []envelope.Op{
				envelope.Store{Namespace: envelope.Inbox, TTL: 3600, Body: body(i)}}}
			n, _ := m.do(t, last.node, m.own, 0, req.Ops...).Quorum(req)
			return n
		}
		if got := quorum(0); got != 0 {
			t.Errorf("three replicas: got a reduced quorum of %d", got)
		}
		c.nodes[1].crash()
		c.nodes[2].crash()
		time.Sleep(10 * time.Second)
		if _, err := last.node.AcceptCopy(t.Context(), ident.SwarmID(1), false); err != nil {
			t.Fatal(err)
		}
		if got := quorum(1); got != 1 {
			t.Errorf("one replica: got a quorum of %d, want 1", got)
		}
	})
}
