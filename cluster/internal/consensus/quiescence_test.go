package consensus

import (
	"bytes"
	"encoding/hex"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// restful starts a group that has committed one command.
func restful(t *testing.T) *testCluster {
	c := startCluster(t, 3, nil)
	c.propose("first")
	return c
}

// until asks until ok holds.
func until(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(patience); !ok(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("waited in vain until %s", what)
		}
	}
}

// atRest returns the leader once its group has rested for so long that both followers were sent heartbeats.
func (c *testCluster) atRest(t *testing.T) (leader *member) {
	t.Helper()
	var rest <-chan struct{}
	var since time.Time
	until(t, "the group rests", func() bool {
		leader = c.leader()
		if now := leader.group.quiesced(); now != rest || now == nil {
			rest, since = now, time.Now().Add(leader.group.cfg.quiescedInterval())
		}
		return !slices.ContainsFunc(others(c, leader),
			func(m *member) bool { return m.group.raft.LastContact().Before(since) })
	})
	return leader
}

func TestCommandEndsQuiescence(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		c := restful(t)
		leader := c.atRest(t)
		rest := leader.group.quiesced()
		c.propose("second")
		if rest != nil {
			<-rest
		}
		mustContain(t, c.converge("second"), []string{"first"})
		c.atRest(t)
	})
}

func TestPartitionedQuiescentLeaderIsReplaced(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		c := restful(t)
		old := c.atRest(t)
		old.sw.Cut(true)
		c.propose("without it", others(c, old)...)
		until(t, "the old leader steps down, and waits as long as others", func() bool {
			return !old.group.IsLeader() &&
				old.group.raft.ReloadableConfig().HeartbeatTimeout == old.group.cfg.HeartbeatTimeout
		})
		old.sw.Cut(false)
		c.converge("without it")
	})
}

// The replica starts again, and its node does not: the connection for heartbeats stays.
func TestReplicaThatStartsWhileQuiescentLearnsTheCommitIndex(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		c := restful(t)
		m := others(c, c.atRest(t))[0]
		cfg := m.group.cfg
		m.group.Crash()
		m.fsm = newListFSM()
		cfg.FSM = m.fsm
		var err error
		if m.group, err = Open(cfg); err != nil {
			t.Fatal(err)
		}
		m.fsm.waitFor(t, "first")
	})
}

func TestFollowerAcceptsOnlyItsLeadersHeartbeat(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		c := restful(t)
		leader := c.atRest(t)
		rest := others(c, leader)
		right := heartbeat{term: leader.group.raft.CurrentTerm(), committed: leader.group.raft.CommitIndex()}
		for name, wrong := range map[string]struct {
			from ServerID
			heartbeat
		}{
			"another node":        {rest[1].id, right},
			"another incarnation": {ServerID{leader.id.Node, 9}, right},
			"a later term":        {leader.id, heartbeat{term: right.term + 100, committed: right.committed}},
			"more is committed":   {leader.id, heartbeat{term: right.term, committed: right.committed + 100}},
		} {
			if rest[0].group.handleHeartbeat(wrong.from, wrong.heartbeat) {
				t.Errorf("%s: the follower agrees", name)
			}
		}
	})
}

// There is no connection for the heartbeats of resting groups.
func TestHeartbeatThatCannotTravelWithOthersGoesAlone(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		c := restful(t)
		leader := c.atRest(t)
		to := others(c, leader)[0].id
		to.Node[0]++ // no such node is reached
		if leader.mux.sendHeartbeat(to.Node, heartbeat{group: testGroup}, time.Millisecond) {
			t.Error("a node that is not reached has agreed")
		}
		alone := errors.New("sent alone")
		err := leader.group.sendHeartbeat(raft.ServerID(to.String()), new(raft.AppendEntriesRequest),
			new(raft.AppendEntriesResponse), func() error { return alone })
		if err != alone {
			t.Errorf("got %v, want %v", err, alone)
		}
	})
}

func TestLayoutOfBeatsIsFrozen(t *testing.T) {
	const want = "0001" + "00000001" + "00000002" + "00000003" + "0000000000000004" + "0000000000000005"
	if got := hex.EncodeToString(appendHeartbeats(nil, []heartbeat{{1, 2, 3, 4, 5}})); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func FuzzReadBeats(f *testing.F) {
	f.Add(appendHeartbeats(nil, []heartbeat{{1, 2, 3, 4, 5}, {6, 7, 8, 9, 10}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		batch, err := readHeartbeats(bytes.NewReader(b))
		if err == nil && !bytes.HasPrefix(b, appendHeartbeats(nil, batch)) {
			t.Errorf("%x was read as %v", b, batch)
		}
	})
}
