package consensus

import (
	"bytes"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// Without the pipeline's own message, followers would wait for raft's next one.
func TestFollowersLearnOfCommitsPromptly(t *testing.T) {
	testenv.Slow(t)
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, func(cfg *Config) { never(cfg); cfg.CommitTimeout = time.Hour })
		c.awaitPipelines()
		c.propose("alone")
		c.converge("alone")
	})
}

// A store takes as long as the leader's write and the quicker follower's side by side.
func TestFollowersWriteWhileTheLeaderDoes(t *testing.T) {
	testenv.Slow(t)
	testenv.Bubble(t, func(t *testing.T) {
		release, written := make(chan struct{}), make(chan struct{}, 2)
		c := newCluster(t, 3, nil)
		for i, m := range c.members {
			m.config = func(cfg *Config) {
				never(cfg)
				cfg.CommitTimeout = time.Hour
				cfg.hooks.store = func(logs []*raft.Log) error {
					switch {
					case !bytes.Contains(logs[len(logs)-1].Data, []byte("slow")):
					case i == 0:
						<-release
					default:
						written <- struct{}{}
					}
					return nil
				}
			}
			m.start()
		}
		c.bootstrap()
		c.awaitPipelines()
		c.propose("quick")
		awaitRest(t, c.members[0].group)
		acknowledged := make(chan struct{})
		go func() {
			defer close(acknowledged)
			c.propose("slow")
		}()
		<-written
		<-written
		for _, m := range c.members {
			if slices.Contains(m.fsm.commands(), "slow") {
				t.Error("applied before the leader had written it")
			}
		}
		close(release)
		<-acknowledged
		c.converge("slow")
	})
}

// awaitPipelines returns when the leader has one to each follower. The first entries go by single calls,
// after which only raft's next message tells what is committed.
func (c *testCluster) awaitPipelines() {
	leader := c.leader().group.trans
	for open := 0; open < len(c.members)-1; {
		c.propose("first")
		leader.mu.Lock()
		open = len(leader.pipelines)
		leader.mu.Unlock()
	}
}

// awaitRest waits until both followers have answered for all and know what is committed.
func awaitRest(t *testing.T, g *Group) {
	t.Helper()
	leader, last := g.trans, g.raft.LastIndex()
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(time.Millisecond) {
		leader.mu.Lock()
		open := slices.Collect(maps.Keys(leader.pipelines))
		leader.mu.Unlock()
		rest := 0
		for _, p := range open {
			p.sending <- struct{}{}
			if p.has.Load() == last && p.sent == (followerState{last, last}) {
				rest++
			}
			<-p.sending
		}
		if rest == 2 {
			return
		}
	}
	t.Fatal("the followers never rest")
}

// A leader that hands over sends the same message without a pause until the follower has every entry. It must
// find no room then, and not be told each time that the follower knows.
func TestPipelineRetriesUnansweredRequests(t *testing.T) {
	under := &countingPipeline{answers: make(chan raft.AppendFuture)}
	p := newPipeline(under, follower{
		knows:     func(time.Time) bool { return true },
		onAnswer:  func(raft.AppendFuture, time.Duration) {},
		committed: func(uint64) (uint64, bool) { return 0, false },
		busy:      func() bool { return false },
		onClose:   func(*pipeline) {},
	})
	defer p.Close()
	send := func(want int, entries ...*raft.Log) *raft.AppendEntriesRequest {
		t.Helper()
		req := &raft.AppendEntriesRequest{PrevLogEntry: uint64(7 - len(entries)), Entries: entries}
		if _, err := p.AppendEntries(req, nil); err != nil {
			t.Fatal(err)
		}
		if under.sent != want {
			t.Fatalf("got %d messages sent, want %d", under.sent, want)
		}
		return req
	}
	entry := send(1, &raft.Log{Index: 7})
	send(2)
	send(3)
	// The second answer is read once the first is noted.
	for range 2 {
		under.answers <- answered{req: entry}
		<-p.Consumer()
	}
	send(3)
}

// countingPipeline sends nothing.
type countingPipeline struct {
	sent    int
	answers chan raft.AppendFuture
}

func (p *countingPipeline) AppendEntries(*raft.AppendEntriesRequest,
	*raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	p.sent++
	return nil, nil
}

func (p *countingPipeline) Consumer() <-chan raft.AppendFuture { return p.answers }
func (p *countingPipeline) Close() error                       { return nil }

// answered is a message that the follower took.
type answered struct {
	raft.AppendFuture
	req *raft.AppendEntriesRequest
}

func (a answered) Start() time.Time                    { return time.Now() }
func (a answered) Request() *raft.AppendEntriesRequest { return a.req }
func (a answered) Response() *raft.AppendEntriesResponse {
	return &raft.AppendEntriesResponse{Success: true}
}
