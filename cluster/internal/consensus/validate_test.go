package consensus

import (
	"context"
	"math"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/consensus/liar"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// lie returns a liar in the place of a member, which is down or silent.
func (m *member) lie() *liar.Liar {
	l := liar.New(testGroup, m.id.String(), func(ctx context.Context, node ident.NodeID) (net.Conn, error) {
		return m.c.dial(ctx, m, node)
	})
	m.t.Cleanup(func() { _ = l.Close() })
	return l
}

// lastTerm returns the term of a member's last entry.
func (m *member) lastTerm() uint64 {
	m.t.Helper()
	_, term, err := m.group.lastEntry()
	if err != nil {
		m.t.Fatal(err)
	}
	return term
}

// What is out of form is refused by each follower. Afterwards the group goes on, with all that it had.
func TestFollowersRejectMalformedEntries(t *testing.T) {
	members := func(c *testCluster) []byte {
		return liar.Members(c.members[0].id.String(), c.members[1].id.String(), c.members[2].id.String())
	}
	good := liar.Commands([]byte("never"))
	for name, lie := range map[string]func(c *testCluster, term uint64, a *liar.Append){
		"an entry that does not decode": func(_ *testCluster, term uint64, a *liar.Append) {
			a.Entries = []liar.Entry{{Term: term, Data: []byte("nonsense")}}
		},
		"an entry without commands": func(_ *testCluster, term uint64, a *liar.Append) {
			a.Entries = []liar.Entry{{Term: term, Data: liar.Commands()}}
		},
		"an entry of a later term": func(_ *testCluster, term uint64, a *liar.Append) {
			a.Entries = []liar.Entry{{Term: term + 1, Data: good}}
		},
		"members that do not decode": func(_ *testCluster, term uint64, a *liar.Append) {
			a.Entries = []liar.Entry{{Term: term, Members: true, Data: []byte("nonsense")}}
		},
		"a good entry and a bad one": func(_ *testCluster, term uint64, a *liar.Append) {
			a.Entries = []liar.Entry{{Term: term, Data: good}, {Term: term, Data: nil}}
		},
		"another entry in place of a committed one": func(_ *testCluster, term uint64, a *liar.Append) {
			a.Prev, a.PrevTerm = 0, 0
			a.Entries = []liar.Entry{{Term: term, Data: good}}
		},
		"the last term of all": func(c *testCluster, _ uint64, a *liar.Append) {
			a.Term = math.MaxUint64
			a.Entries = []liar.Entry{{Term: a.Term, Members: true, Data: members(c)}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testenv.Bubble(t, func(t *testing.T) {
				c := startCluster(t, 3, nil)
				c.propose("first")
				c.converge("first")
				bad := c.leader()
				honest := others(c, bad)
				bad.crash()
				for _, m := range honest {
					// The crash starts an election, and so may a refusal. A term read during one is outdated
					// when the call arrives, and Raft rejects the call without looking at its entries.
					c.leader(honest...)
					synctest.Wait()
					s := m.group.Stats()
					a := liar.Append{Term: s.Term + 1, Prev: s.LastIndex, PrevTerm: m.lastTerm(),
						Commit: s.LastIndex + 1}
					lie(c, a.Term, &a)
					if ok, err := bad.lie().Append(m.id.String(), a); ok || err == nil {
						t.Errorf("replica %s: got appended %v, %v, want it refused", m.id, ok, err)
					}
				}
				c.propose("last", honest...)
				bad.start()
				c.propose("all")
				got := slices.Compact(c.converge("all")) // propose repeats what may have been lost
				if want := []string{"first", "last", "all"}; !slices.Equal(got, want) {
					t.Errorf("got %v, want %v", got, want)
				}
			})
		})
	}
}

// Only the leader speaks for the leader, whoever else is a member.
func TestReplicasCannotImpersonateEachOther(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, never)
		c.propose("first")
		c.converge("first")
		lead := c.leader()
		bad, m := others(c, lead)[0], others(c, lead)[1]
		s := m.group.Stats()
		a := liar.Append{Term: s.Term, Prev: s.LastIndex, PrevTerm: m.lastTerm(),
			Entries: []liar.Entry{{Term: s.Term, Data: liar.Commands([]byte("never"))}}}
		l := bad.lie()
		if ok, err := l.Append(m.id.String(), a); ok || err == nil {
			t.Errorf("second leader of a term: got appended %v, %v, want it refused", ok, err)
		}
		l.As(lead.id.String())
		if ok, err := l.Append(m.id.String(), a); ok || err == nil {
			t.Errorf("in the leader's name: got appended %v, %v, want it refused", ok, err)
		}
		c.propose("last")
		if got, want := c.converge("last"), []string{"first", "last"}; !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}

// A leader that lives, and sends nonsense beside what is right, is replaced by those who were sent it,
// without a timeout; for a while it does not lead again.
func TestLeaderThatLiesIsReplaced(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, never)
		c.propose("first")
		c.converge("first")
		bad := c.leader()
		honest := others(c, bad)
		l := bad.lie()
		a := liar.Append{Term: bad.group.Stats().Term, Prev: bad.group.Stats().LastIndex,
			PrevTerm: bad.lastTerm()}
		a.Entries = []liar.Entry{{Term: a.Term, Data: []byte("nonsense")}}
		for _, m := range honest {
			if ok, err := l.Append(m.id.String(), a); ok || err == nil {
				t.Errorf("replica %s: got appended %v, %v, want it refused", m.id, ok, err)
			}
			if len(m.group.Problems()) != 1 {
				t.Errorf("replica %s: got problems %v, want the refusal", m.id, m.group.Problems())
			}
		}
		for changes := bad.group.LeaderChanges(); bad.group.IsLeader(); changes = bad.group.LeaderChanges() {
			select {
			case <-changes:
			case <-time.After(patience):
				t.Fatal("the leader that lied still leads")
			}
		}
		c.leader()
		term := honest[0].group.Stats().Term + 1
		for _, m := range honest {
			if ok, err := l.Stand(m.id.String(), term, math.MaxUint64, term-1); ok || err == nil {
				t.Errorf("replica %s: got a vote %v, %v, want none", m.id, ok, err)
			}
			if ok, err := l.Append(m.id.String(), liar.Append{Term: term}); ok || err == nil {
				t.Errorf("replica %s: got led %v, %v, want it refused", m.id, ok, err)
			}
		}
		c.propose("last")
		got := slices.Compact(c.converge("last")) // it is proposed again when leadership ends under it
		if want := []string{"first", "last"}; !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}

// A replica that took entries of a liar in some term does not stay deaf to who is elected in that term.
func TestLiarDoesNotHoldATerm(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, nil)
		c.propose("first")
		c.converge("first")
		lead := c.leader()
		bad, m := others(c, lead)[0], others(c, lead)[1]
		s := m.group.Stats()
		ok, err := bad.lie().Append(m.id.String(), liar.Append{Term: s.Term + 1, Prev: s.LastIndex,
			PrevTerm: m.lastTerm(),
			Entries:  []liar.Entry{{Term: s.Term + 1, Data: liar.Commands([]byte("lie"))}}})
		if !ok || err != nil {
			t.Fatalf("got appended %v, %v, want it taken", ok, err)
		}
		c.propose("last")
		m.fsm.waitFor(t, "last")
	})
}

func TestLeaderIsBlamedForEntriesOfALaterTermOnlyIfItPersists(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, never)
		c.propose("first")
		c.converge("first")
		leader := c.leader()
		follower := others(c, leader)[0]
		s := leader.group.Stats()
		late := liar.Append{Term: s.Term, Prev: s.LastIndex, PrevTerm: leader.lastTerm(),
			Entries: []liar.Entry{{Term: s.Term + 1, Data: liar.Commands([]byte("later"))}}}
		for _, want := range []bool{false, true} {
			if ok, err := leader.lie().Append(follower.id.String(), late); ok || err == nil {
				t.Fatalf("got appended %v, %v, want it refused", ok, err)
			}
			if got := follower.group.distrusts(leader.group.id()); got != want {
				t.Fatalf("got distrust %v, want %v", got, want)
			}
			time.Sleep(undecidedLimit)
		}
	})
}
