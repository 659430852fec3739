package consensus

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestVoteAnsweredWithTheHighestTermLeavesTheGroupALeader(t *testing.T) {
	for _, lieInPreVote := range []bool{true, false} {
		testenv.Bubble(t, func(t *testing.T) {
			c := startCluster(t, 3, nil)
			c.propose("before")
			faulty := c.leader()
			honest := others(c, faulty)
			honest[1].crash() // so that the other one has only the faulty node to ask
			faulty.group.Crash()
			stream, err := faulty.mux.open(testGroup, faulty.id,
				func(ServerID, heartbeat) bool { return false })
			if err != nil {
				t.Fatal(err)
			}
			answers := startTransport(stream, hclog.NewNullLogger(), filters{bootstrap: &bootstrapCalls{
				ready: make(map[raft.ServerID]bool)}})
			for lies := 0; lies < 3; {
				call := <-answers.Consumer()
				if q, ok := call.Command.(*raft.RequestPreVoteRequest); ok && !lieInPreVote {
					call.Respond(&raft.RequestPreVoteResponse{Term: q.Term, Granted: true}, nil)
					continue
				}
				call.Respond(&raft.RequestVoteResponse{Term: math.MaxUint64}, nil)
				lies++
			}
			time.Sleep(100 * time.Millisecond) // for the last answer to arrive
			if err := answers.Close(); err != nil {
				t.Fatal(err)
			}
			problems := honest[0].group.Problems()
			if len(problems) != 1 || !strings.Contains(problems[0].Error(), faulty.id.Node.Short()) {
				t.Errorf("got problems %v, want the faulty node named", problems)
			}
			honest[1].start()
			c.propose("after", honest...)
			mustContain(t, c.converge("after", honest...), []string{"before", "after"})
		})
	}
}
