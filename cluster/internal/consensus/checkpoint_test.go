package consensus

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// Every replica takes its snapshots after the same entries, whatever is proposed meanwhile, and starts from
// them without a gap.
func TestReplicasTakeTheSameSnapshots(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3, func(cfg *Config) { cfg.RetainBytes = 1 })
		for _, m := range c.members {
			m.fsm.snapshotted = make(chan struct{}, 100)
			m.start()
		}
		c.bootstrap()
		lead := c.leader()
		stop := make(chan struct{})
		var acknowledged []string
		var load sync.WaitGroup
		load.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				default:
				}
				command := fmt.Sprint("command ", i)
				if _, err := lead.group.Propose(t.Context(), []byte(command)); err == nil {
					acknowledged = append(acknowledged, command)
				}
			}
		})
		const snapshots = 5
		for range snapshots {
			if err := lead.group.TakeSnapshot(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		close(stop)
		load.Wait()
		c.propose("last")
		c.converge("last")
		if err := lead.group.TakeSnapshot(t.Context()); err != nil {
			t.Fatal(err)
		}
		want := lead.group.Snapshot()
		for _, m := range c.members {
			for got := m.group.Snapshot(); got != want; got = m.group.Snapshot() {
				if got.Index >= want.Index {
					t.Fatalf("replica %s: got snapshot %+v, want %+v", m.id, got, want)
				}
				<-m.fsm.snapshotted
			}
		}
		for _, m := range c.members {
			m.crash()
			m.fsm.state = listState{}
		}
		for _, m := range c.members {
			m.start()
		}
		c.propose("after")
		mustContain(t, c.converge("after"), append(acknowledged, "last", "after"))
	})
}

func sumsToConfirm() (a, b, old, digesting Sum) {
	digest := [32]byte{1}
	return Sum{9, 2, 5, digest}, Sum{9, 2, 6, digest}, Sum{8, 2, 5, digest}, Sum{Index: 9, Term: 2, Size: 5}
}

func TestLeaderWaitsUntilASnapshotCanBeConfirmed(t *testing.T) {
	a, _, old, digesting := sumsToConfirm()
	for name, test := range map[string]struct {
		others   []Sum
		replicas int
		want     error
	}{
		"two replicas":                      {nil, 2, nil},
		"the third has the digest":          {[]Sum{a}, 3, nil},
		"the third computes it":             {[]Sum{digesting}, 3, errDigesting},
		"the third has another snapshot":    {[]Sum{old}, 3, errDiffers},
		"one of five is ready":              {[]Sum{a, digesting, digesting}, 5, errDigesting},
		"one of five computes it for ever":  {[]Sum{a, a, digesting}, 5, nil},
		"the follower decides a close case": {[]Sum{a, old, old}, 5, nil},
	} {
		if got := ReadyToConfirm(9, 2, test.others, test.replicas); !errors.Is(got, test.want) {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

func TestSnapshotNeedsAMajority(t *testing.T) {
	a, b, old, digesting := sumsToConfirm()
	for name, test := range map[string]struct {
		others  []Sum
		members int
		want    *Sum
		err     error
	}{
		"two replicas":                   {nil, 2, nil, nil},
		"one of three":                   {[]Sum{a}, 3, &a, nil},
		"none of three":                  {nil, 3, nil, fault.Unavailable},
		"another snapshot":               {[]Sum{old}, 3, nil, fault.Unavailable},
		"two of five":                    {[]Sum{b, a, a}, 5, &a, nil},
		"one of three, which has none":   {[]Sum{{}}, 3, nil, fault.Unavailable},
		"one that has no digest yet":     {[]Sum{digesting}, 3, nil, fault.Unavailable},
		"one of five, and one that lies": {[]Sum{b, a}, 5, nil, fault.Unavailable},
	} {
		got, err := Confirm(9, 2, test.others, test.members)
		if !errors.Is(err, test.err) || (got == nil) != (test.want == nil) || got != nil &&
			*got != *test.want {
			t.Errorf("%s: got %+v, %v, want %+v, %v", name, got, err, test.want, test.err)
		}
	}
}

// doubter has nobody to ask about a snapshot.
type doubter struct{ asked chan struct{} }

func (doubter) Commands(Offer, [][]byte) error          { return nil }
func (doubter) Members(Offer, []Server, []Server) error { return nil }
func (d doubter) Snapshot(ident.NodeID, uint64, uint64) (*Sum, error) {
	notify.Wake(d.asked)
	return Confirm(0, 0, nil, 3)
}

// When all but one replica that had something lost it, no snapshot is confirmed ever again. An operator who
// trusts the last one copies its snapshot.
func TestCopiedSnapshotEndsTheDoubt(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		judge := doubter{make(chan struct{}, 1)}
		c := startCluster(t, 3, func(cfg *Config) { never(cfg); cfg.RetainBytes, cfg.Validator = 1, judge })
		lead := c.leader()
		lost, lag := others(c, lead)[0], others(c, lead)[1]
		lag.crash()
		for i := range 10 {
			if _, err := lead.group.Propose(t.Context(), bigCommand(i, 64<<10)); err != nil {
				t.Fatal(err)
			}
		}
		if err := lead.group.TakeSnapshot(t.Context()); err != nil {
			t.Fatal(err)
		}
		lost.crash()
		lag.start()
		<-judge.asked // the first may be answered before its outcome is known
		<-judge.asked
		if got := fmt.Sprint(lead.group.Problems()); !strings.Contains(got, "not confirmed") {
			t.Errorf("got problems %s, want that the snapshot is not confirmed", got)
		}
		lag.crash()
		from, to := filepath.Join(lead.dir, "snapshots"), filepath.Join(lag.dir, "snapshots")
		if err := os.RemoveAll(to); err != nil {
			t.Fatal(err)
		}
		if err := os.CopyFS(to, os.DirFS(from)); err != nil {
			t.Fatal(err)
		}
		lag.start()
		c.propose("after", lead, lag)
		c.converge("after", lead, lag)
		if got := lead.group.Problems(); len(got) > 0 {
			t.Errorf("got problems %s when the replica had caught up", got)
		}
	})
}

// growing is a state machine that changes only while nobody reads it, as a file that outgrows its mapping.
type growing struct {
	*listFSM
	readers sync.WaitGroup
}

func (f *growing) ApplyBatch(b []Batch) [][]any {
	f.readers.Wait()
	return f.listFSM.ApplyBatch(b)
}

func (f *growing) Snapshot() (Snapshot, error) {
	f.readers.Add(1)
	return reading{f}, nil
}

type reading struct{ f *growing }

func (reading) Persist(io.Writer) error { return nil }
func (r reading) Release()              { r.f.readers.Done() }

// Entries are applied though the state of a checkpoint is held, which Raft can fetch only after them.
func TestStateGrowsWhileASnapshotIsHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &adapter{fsm: &growing{listFSM: newListFSM()}, halted: func() bool { return false },
			captured: func(chan error) {}}
		data, err := encodeEntry([][]byte{[]byte("more")})
		if err != nil {
			t.Fatal(err)
		}
		for index := uint64(2); index < 6; index += 2 {
			a.Apply(&raft.Log{Index: index, Type: raft.LogConfiguration})
			a.Apply(&raft.Log{Index: index + 1, Type: raft.LogCommand, Data: data})
			if _, err := a.Snapshot(); fault.KindOf(err) != fault.Unavailable {
				t.Errorf("snapshot after entry %d: got %v, want %v", index, err, fault.Unavailable)
			}
		}
		a.Apply(&raft.Log{Index: 6, Type: raft.LogConfiguration})
		s, err := a.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		s.Release()
	})
}
