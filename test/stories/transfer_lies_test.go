package stories

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/hostile"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// transfers is an account with two devices. The first has messages and a file that only a history can bring to
// the second.
type transfers struct {
	old, new *device
	count    int
}

func newTransfers(t *testing.T, w *swarmtest.World) *transfers {
	t.Helper()
	w.Net.Shape(memnet.Quality{Delay: time.Millisecond})
	old := create(t, w, "alice")
	old.KeepHistory(true)
	return &transfers{old: old}
}

// notes writes enough notes for a history of several chunks.
func (s *transfers) notes(t *testing.T, count int) {
	t.Helper()
	for range count {
		s.count++
		s.old.stored(t, s.old.writes(t, s.old.id(), fmt.Sprint(s.count, strings.Repeat(" note", 1500))))
	}
}

// history sends a history and waits until the new device has taken in all of it.
func (s *transfers) history(t *testing.T, what string) {
	t.Helper()
	began := time.Now()
	time.Sleep(time.Millisecond)
	must(t, what+": send history", s.old.Device(s.new.Account().Device).SendHistory(patient(t)))
	must(t, what+": wait until it is stored", s.old.WaitHistoriesSent(patient(t)))
	got := s.new.next(t, what+": the history", func(e client.Event) bool {
		return e.Kind == client.EventHistory && e.History.Done && e.History.MadeAt.After(began)
	}).History
	if got.Messages != got.Total || got.Files != got.FilesTotal {
		t.Errorf("%s: got %+v, want all messages and files", what, got)
	}
}

// TestEveryLieInATransferOnlyDelays has one replica tell each lie about the mailboxes of histories and files,
// until a client has met it in a history and in a file.
func TestEveryLieInATransferOnlyDelays(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	manyLies(t)
	all := testenv.Sample(slices.Concat(hostile.Every(), hostile.Omissions()), 4)
	const shares = 2
	for share := range shares {
		t.Run(fmt.Sprint(share+1), func(t *testing.T) {
			liar := &hostile.Liar{}
			cfg := node.EmbeddedConfig{Nodes: 3, Swarms: 1, Storage: liar.Storage}
			swarmtest.Bubble(t, cfg, func(t *testing.T, w *swarmtest.World) {
				s := newTransfers(t, w)
				s.notes(t, 2)
				s.new = s.old.link(t, w, "alice-2")
				for i := share; i < len(all); i += shares {
					lie := hostile.AboutTransfers(all[i])
					liar.LieWhenAsked(lie)
					s.history(t, lie.Name)
					if liar.Told() == 0 {
						t.Errorf("%s: no lie was told", lie.Name)
					}
					name, file := fmt.Sprint(i, ".bin"), noise(byte(i), 2000)
					liar.LieWhenAsked(lie)
					s.old.sends(t, s.old.id(), name, file)
					m := s.new.gets(t, name)
					liar.LieWhenAsked(lie)
					s.new.savesOf(t, m, name, file)
				}
			})
		})
	}
}

// TestHistoryArrivesWholeBesideOmissions gives each omission a new device, which lacks all messages and a file
// that the nodes are about to drop.
func TestHistoryArrivesWholeBesideOmissions(t *testing.T) {
	testenv.Extended(t)
	manyLies(t)
	liar := &hostile.Liar{}
	cfg := node.EmbeddedConfig{Nodes: 3, Swarms: 1, Storage: liar.Storage}
	swarmtest.Bubble(t, cfg, func(t *testing.T, w *swarmtest.World) {
		s, file := newTransfers(t, w), noise(1, 200_000)
		s.old.stored(t, s.old.sends(t, s.old.id(), "old.bin", file))
		s.notes(t, 30)
		s.old.stop()
		w.Off(t, 15*24*time.Hour)
		s.old.reopen(t)
		s.old.KeepHistory(true)
		for i, lie := range testenv.Sample(hostile.Omissions(), 3) {
			liar.Lie(ident.NodeID{}, hostile.Lie{})
			s.new = s.old.link(t, w, fmt.Sprint("alice-", i))
			liar.LieWhenAsked(hostile.AboutTransfers(lie))
			s.history(t, lie.Name)
			all, err := s.new.Messages(t.Context(), client.Filter{})
			must(t, "read messages", err)
			if len(all) != 31 {
				t.Fatalf("%s: the new device has %d messages, want 31", lie.Name, len(all))
			}
			s.new.savesOf(t, all[0], "old.bin", file)
			must(t, "revoke", s.old.Device(s.new.Account().Device).Revoke(patient(t)))
			s.new.stop()
		}
	})
}

// TestStuckHistoryDelaysNoOther loses a chunk for good, as a sender that trusts one acknowledgement does.
func TestStuckHistoryDelaysNoOther(t *testing.T) {
	testenv.Extended(t)
	manyLies(t)
	liar := &hostile.Liar{}
	cfg := node.EmbeddedConfig{Nodes: 3, Swarms: 1, Storage: liar.Storage}
	swarmtest.Bubble(t, cfg, func(t *testing.T, w *swarmtest.World) {
		s := newTransfers(t, w)
		s.notes(t, 30)
		s.new = s.old.link(t, w, "alice-2")
		var lost atomic.Bool
		liar.AllLie(hostile.Lie{Answer: func(q *envelope.Request, honest func() *envelope.Response) *envelope.Response {
			switch op := q.Ops[0].(type) {
			case envelope.Has:
				return &envelope.Response{Failed: -1,
					Results: slices.Repeat([]envelope.Result{{Existed: true}}, len(q.Ops))}
			case envelope.Store:
				if op.Namespace == envelope.Blobs && !lost.Swap(true) {
					return &envelope.Response{Failed: -1, Results: []envelope.Result{{Seq: 7, Expiry: math.MaxInt32}}}
				}
			}
			return honest()
		}})
		must(t, "send history", s.old.Device(s.new.Account().Device).SendHistory(patient(t)))
		time.Sleep(time.Minute)
		liar.Lie(ident.NodeID{}, hostile.Lie{})
		if got := len(s.new.texts(t, s.old.id().String())); got == 0 || got == 30 {
			t.Fatalf("with a lost chunk the new device has %d messages, want some of 30", got)
		}
		s.history(t, "again")
		must(t, "wait until no history is unfinished", s.new.WaitHistories(patient(t)))
		if got := len(s.new.texts(t, s.old.id().String())); got != 30 {
			t.Errorf("the new device has %d messages, want 30", got)
		}
	})
}
