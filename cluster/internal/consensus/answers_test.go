package consensus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// falseAnswer holds the fields of the answers to all of Raft's calls.
type falseAnswer struct {
	term, lastLog uint64
	ok            bool
	err           error
}

// answerFalsely replaces a replica by a peer that stores nothing, and answers every call as answer says.
func (m *member) answerFalsely(t *testing.T, answer func(term uint64) falseAnswer) {
	m.group.Crash()
	stream, err := m.mux.open(testGroup, m.id, func(ServerID, heartbeat) bool { return false })
	if err != nil {
		t.Fatal(err)
	}
	trans := startTransport(stream, hclog.NewNullLogger(), filters{bootstrap: &bootstrapCalls{
		ready: make(map[raft.ServerID]bool)}})
	var serving sync.WaitGroup
	t.Cleanup(func() { _ = trans.Close(); serving.Wait() })
	serving.Go(func() {
		for {
			var call raft.RPC
			select {
			case call = <-trans.Consumer():
			case <-trans.closed:
				return
			}
			time.Sleep(20 * time.Millisecond) // or a leader that retries at once would stop fake time
			switch q := call.Command.(type) {
			case *raft.AppendEntriesRequest:
				a := answer(q.Term)
				call.Respond(&raft.AppendEntriesResponse{Term: a.term, LastLog: a.lastLog, Success: a.ok,
					NoRetryBackoff: true}, a.err)
			case *raft.InstallSnapshotRequest:
				_, _ = io.Copy(io.Discard, call.Reader)
				a := answer(q.Term)
				call.Respond(&raft.InstallSnapshotResponse{Term: a.term, Success: a.ok}, a.err)
			case *raft.RequestPreVoteRequest:
				a := answer(q.Term)
				call.Respond(&raft.RequestPreVoteResponse{Term: a.term, Granted: a.ok}, a.err)
			case *raft.RequestVoteRequest:
				a := answer(q.Term)
				call.Respond(&raft.RequestVoteResponse{Term: a.term, Granted: a.ok}, a.err)
			}
		}
	})
}

// Whatever one replica answers to appends, heartbeats, snapshots and requests for votes, two others with
// equal logs keep a leader most of the time and lose nothing. The next test covers unequal logs.
func TestFalseAnswersOfOneReplicaOnlyDelay(t *testing.T) {
	testenv.Extended(t)
	for name, answer := range map[string]func(term uint64) falseAnswer{
		"next term":         func(term uint64) falseAnswer { return falseAnswer{term: term + 1} },
		"next term, agrees": func(term uint64) falseAnswer { return falseAnswer{term: term + 1, ok: true} },
		"highest term":      func(uint64) falseAnswer { return falseAnswer{term: math.MaxUint64} },
		"term zero":         func(uint64) falseAnswer { return falseAnswer{ok: true} },
		"agrees":            func(term uint64) falseAnswer { return falseAnswer{term: term, ok: true} },
		"empty log":         func(term uint64) falseAnswer { return falseAnswer{term: term} },
		"endless log": func(term uint64) falseAnswer {
			return falseAnswer{term: term, lastLog: math.MaxUint64}
		},
		"agrees with an endless log": func(term uint64) falseAnswer {
			return falseAnswer{term: term, lastLog: math.MaxUint64, ok: true}
		},
		"asks for snapshots": func(uint64) falseAnswer { return falseAnswer{err: errors.New(unconfirmed)} },
	} {
		t.Run(name, func(t *testing.T) {
			testenv.Bubble(t, func(t *testing.T) {
				c := startCluster(t, 3, func(cfg *Config) { cfg.RetainBytes = 1 })
				c.propose("before")
				faulty := c.leader()
				if err := faulty.group.TakeSnapshot(t.Context()); err != nil {
					t.Fatal(err)
				}
				honest := others(c, faulty)
				for _, m := range honest {
					for m.group.Committed() < faulty.group.Committed() {
						time.Sleep(time.Millisecond)
					}
				}
				faulty.answerFalsely(t, answer)
				time.Sleep(time.Minute) // uses up its burst of higher terms
				acknowledged := []string{"before"}
				const attempts = 60
				for i := range attempts {
					for _, m := range honest {
						ctx, cancel := context.WithTimeout(t.Context(), time.Second)
						if _, err := m.group.Propose(ctx, fmt.Append(nil, i)); err == nil {
							acknowledged = append(acknowledged, fmt.Sprint(i))
						}
						cancel()
					}
					time.Sleep(time.Second)
				}
				if len(acknowledged) < attempts*2/3 {
					t.Fatalf("%d of %d commands were acknowledged, want two thirds", len(acknowledged),
						attempts)
				}
				c.propose("after", honest...)
				mustContain(t, c.converge("after", honest...), acknowledged)
			})
		})
	}
}

// A faulty replica can vote for one that lags, and no group of three can prevent that. The replica that has
// the missing entries must keep them and report the leader, so that the supervisor can store them again.
func TestFalseVoteForALaggingReplicaErasesNoCommittedEntry(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, nil)
		c.propose("before")
		c.converge("before")
		faulty := c.leader()
		lagging, complete := others(c, faulty)[0], others(c, faulty)[1]
		lagging.crash()
		c.propose("committed", faulty, complete)
		want := c.converge("committed", faulty, complete)
		complete.crash()
		faulty.answerFalsely(t, func(term uint64) falseAnswer { return falseAnswer{term: term, ok: true} })
		lagging.start()
		c.propose("forked", lagging)

		complete.start()
		time.Sleep(time.Minute)
		if got := complete.fsm.commands(); !slices.Equal(got, want) {
			t.Errorf("got commands %q, want %q", got, want)
		}
		if got := fmt.Sprint(complete.group.Problems()); !strings.Contains(got, "is committed") {
			t.Errorf("got problems %s, want a leader that overwrites a committed entry", got)
		}
	})
}
