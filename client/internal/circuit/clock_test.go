package circuit

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A client that was refused for its clock goes on once that is set right, or the nodes' are.
func TestClockThatIsSetRightCountsAtOnce(t *testing.T) {
	testenv.Slow(t)
	testenv.Bubble(t, func(t *testing.T) {
		c := five(t)
		m := c.mailboxIn(0, 1)
		var off atomic.Int64
		off.Store(int64(365 * 24 * time.Hour))
		n, _ := c.connect(t.TempDir(), m, func(cfg *Config) {
			cfg.Clock = func() time.Time { return time.Now().Add(time.Duration(off.Load())) }
		})
		if _, _, err := n.Do(within(t), "send", m, storeOf(m, "1"), unsigned); !errors.Is(err, fault.Denied) {
			t.Errorf("with a clock that is a year ahead: got %v, want it denied", err)
		}
		off.Store(0)
		if _, _, err := n.Do(within(t), "send", m, storeOf(m, "2"), unsigned); err != nil {
			t.Errorf("with the clock right again: %v", err)
		}
		n.clock.apply(time.Now().Add(-48 * time.Hour)) // what the nodes said until now
		for ctx := within(t); ; time.Sleep(10 * time.Millisecond) {
			_, _, err := n.Do(ctx, "send by another circuit", m, storeOf(m, "3"), unsigned)
			if err == nil {
				break
			}
			if !errors.Is(err, fault.Denied) {
				t.Fatalf("with the nodes' clocks right again: %v", err)
			}
		}
	})
}

func TestNodeTimeCountsOnlyWithinTheDirectorysValidity(t *testing.T) {
	now := time.Now()
	d := &directory.Directory{IssuedAt: unixms.Of(now), ValidUntil: unixms.Of(now.Add(directory.Validity))}
	k := newClock(nil)
	k.fromNode(ident.NodeID{1}, now.Add(-time.Hour*24*365), d)
	if k.known() {
		t.Error("a time a year before the directory was taken")
	}
	k.fromNode(ident.NodeID{1}, now.Add(time.Hour), d)
	if got := k.skew(); (got - time.Hour).Abs() > time.Minute {
		t.Errorf("skew %v, want an hour", got)
	}
	for _, said := range []struct {
		node  byte
		doubt bool
		want  time.Duration // all are two hours ahead
	}{{1, false, time.Hour}, {1, true, time.Hour}, {1, true, time.Hour}, {2, true, 2 * time.Hour}} {
		if said.doubt {
			k.doubt()
		}
		k.fromNode(ident.NodeID{said.node}, now.Add(2*time.Hour), d)
		if got := k.skew(); (got - said.want).Abs() > time.Minute {
			t.Errorf("after node %d: skew %v, want %v", said.node, got, said.want)
		}
	}
}
