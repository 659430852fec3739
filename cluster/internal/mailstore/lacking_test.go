package mailstore_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/cluster/internal/mailstore/storetest"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// silentPeer never answers.
type silentPeer struct{ mailstore.Peer }

func (silentPeer) Records(ctx context.Context, _ [][]byte, _ bool, _ func([]byte) error) error {
	<-ctx.Done()
	return ctx.Err()
}

// slowPeer supplies headers after a second and vital records at once, but no other mail.
type slowPeer struct {
	*peer
	forge bool // it changes the time of arrival in each header
}

func (p slowPeer) Records(ctx context.Context, references [][]byte, headers bool, row func([]byte) error) error {
	isMail := func(reference []byte) bool {
		return statemachine.NamespaceOf(reference[:len(reference)-20]) == envelope.Inbox
	}
	switch {
	case headers:
		time.Sleep(time.Second)
	case slices.ContainsFunc(references, isMail):
		return silentPeer{}.Records(ctx, references, headers, row)
	}
	return p.peer.Records(ctx, references, headers, func(b []byte) error {
		if p.forge && headers && b != nil {
			b[32] ^= 1
		}
		return row(b)
	})
}

// withoutSpares returns the directory of a store that has lost its segments before it had spares.
func withoutSpares(t *testing.T) string {
	dir, _, _, _ := filled(t)
	s := open(t, dir)
	synctest.Wait()
	must(t, errors.Join(s.DropSpares(), s.Close(), os.RemoveAll(filepath.Join(dir, "segments"))))
	return dir
}

func TestEntriesWaitOnlyForHeadersThatWereLostToo(t *testing.T) {
	later := storetest.Epoch.Add(24 * time.Hour)
	expire := &statemachine.Expire{Stamp: statemachine.Stamp{Time: later, Clock: later}, UpTo: later, Max: 100}
	entry := batches(100, [][]byte{statemachine.EncodeCommand(expire)}, 1)
	for name, test := range map[string]struct {
		down, pause, limit time.Duration
	}{
		"at once":                   {limit: time.Second},
		"once they are fetched":     {pause: 2 * time.Second},
		"from a peer that was down": {down: 10 * time.Second, pause: time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			testenv.Bubble(t, func(t *testing.T) {
				other := intactPeer(t)
				other.down.Store(test.down > 0)
				s := withPeers(t, withoutSpares(t), slowPeer{peer: other})
				time.Sleep(test.down)
				other.down.Store(false)
				time.Sleep(test.pause)
				began := time.Now()
				res := s.ApplyBatch(entry)[0][0].(statemachine.Result)
				if took := time.Since(began); res.Err != nil || took > test.limit {
					t.Fatalf("got %v after %v, want success within %v", res.Err, took, test.limit)
				}
				other.ApplyBatch(entry)
				if !bytes.Equal(snapshot(t, s), snapshot(t, other.Store)) {
					t.Error("its state differs from that of an intact store")
				}
			})
		})
	}
	t.Run("not if peers disagree", func(t *testing.T) {
		testenv.Bubble(t, func(t *testing.T) {
			other := intactPeer(t)
			s := withPeers(t, withoutSpares(t), slowPeer{peer: other, forge: true}, slowPeer{peer: other})
			time.Sleep(time.Minute)
			if res := s.ApplyBatch(entry)[0][0].(statemachine.Result); res.Err == nil {
				t.Error("it has applied the entry with a contradicted header")
			}
		})
	})
}

func TestDamageThatPreventsASpareIsRepaired(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		dir, _, _, _ := filled(t)
		s := withPeers(t, dir, silentPeer{})
		kept, _ := keep(t, s)
		removeParity(t, dir)
		flipIn(t, dir, bytes.Repeat([]byte{39}, 100))
		must(t, s.RestoreKept(kept.Name))
		synctest.Wait()
		if got := s.Healing(); got != "0000000001.seg" {
			t.Errorf("got %q under repair, want the damaged segment", got)
		}
	})
}

func TestEntriesNeedNoLostRecord(t *testing.T) {
	acc, inbox := storetest.NewAccount("history"), []envelope.Namespace{envelope.Inbox}
	now := storetest.Epoch + 50_000
	request := func(ops ...envelope.Op) statemachine.Command {
		in := statemachine.Ingress{Node: ident.NodeID{1}}
		in.Signed = storetest.Signer(envelope.LabelRequest, acc.Authority(1))(in.Node, in.Tag, now,
			acc.Request(acc.Authority(1), ops...).Encode())
		return &statemachine.Request{Stamp: statemachine.Stamp{Time: now, Clock: now}, Ingress: in}
	}
	deleteAll := envelope.DeleteBefore{Namespace: envelope.Inbox, Before: now}
	later := now.Add(10 * time.Minute)
	steps := []struct {
		name    string
		command statemachine.Command
		want    error
	}{
		{"a deletion that is undone", request(deleteAll, envelope.Delete{Hashes: []envelope.Hash{{1}}, Required: true}), fault.NotFound},
		{"a write that reads", request(envelope.Store{Namespace: envelope.Inbox, TTL: 3600, Body: []byte("new")},
			envelope.Retrieve{Namespaces: inbox}), fault.Unavailable},
		{"a longer life", request(envelope.Store{Namespace: envelope.Inbox, TTL: 3600, Body: bytes.Repeat([]byte{39}, 3900)}), nil},
		{"a deletion", request(envelope.DeleteBefore{Namespace: envelope.Inbox, Before: storetest.Epoch + 38_000}), nil},
		{"expiry", &statemachine.Expire{Stamp: statemachine.Stamp{Time: later, Clock: later}, UpTo: later, Max: 100}, nil},
	}
	for name, prepare := range map[string]func(t *testing.T, s *mailstore.Store){
		"as written":       func(*testing.T, *mailstore.Store) {},
		"from a snapshot":  func(t *testing.T, s *mailstore.Store) { must(t, s.Restore(bytes.NewReader(snapshot(t, s)))) },
		"after an upgrade": func(t *testing.T, s *mailstore.Store) { must(t, s.DropSpares()) },
	} {
		t.Run(name, func(t *testing.T) {
			testenv.Bubble(t, func(t *testing.T) {
				dir, _, _, _ := filled(t)
				s, intact := open(t, dir), intactPeer(t)
				prepare(t, s)
				must(t, s.Close())
				s = withPeers(t, dir, silentPeer{})
				synctest.Wait()
				for _, path := range segmentsOf(t, dir) {
					must(t, os.Remove(path))
				}
				var reader sync.WaitGroup
				defer reader.Wait()
				reader.Go(func() { _, _ = s.ReadAfter(acc.Mailbox(), inbox, 0, 0, 0) })
				synctest.Wait()
				began := time.Now()
				for i, step := range steps {
					entry := batches(uint64(100+i), [][]byte{statemachine.EncodeCommand(step.command)}, 1)
					intact.ApplyBatch(entry)
					res := s.ApplyBatch(entry)[0][0].(statemachine.Result)
					if res.Err != nil || res.Response != nil && !errors.Is(res.Response.Err(), step.want) || time.Since(began) > 0 {
						t.Fatalf("%s: got %+v, %v after %v, want %v at once", step.name, res.Response, res.Err, time.Since(began), step.want)
					}
				}
				if !bytes.Equal(snapshot(t, s), snapshot(t, intact.Store)) {
					t.Error("its state differs from that of an intact store")
				}
			})
		})
	}
}

func TestRepairResumesAfterARestart(t *testing.T) {
	testenv.Slow(t)
	testenv.Bubble(t, func(t *testing.T) {
		dir := t.TempDir()
		s := withPeers(t, dir, silentPeer{})
		for key := range byte(250) { // more than Open reads
			change(t, s, map[byte][]byte{key: append(rowOf(key, time.Hour), make([]byte, 90_000)...)})
		}
		removeParity(t, dir)
		flip(t, segmentsOf(t, dir)[0], 50_000, 1)
		must(t, s.Survey(unmetered))
		synctest.Wait()
		must(t, s.Crash())
		s = withPeers(t, dir, silentPeer{})
		synctest.Wait()
		if got := s.Healing(); got != "0000000001.seg" {
			t.Errorf("got %q under repair, want the first segment", got)
		}
	})
}

func TestForkLeavesOutWhatNoPeerSupplies(t *testing.T) {
	other := intactPeer(t)
	other.down.Store(true)
	dir, _, _, _ := filled(t)
	removeParity(t, dir)
	flipIn(t, dir, bytes.Repeat([]byte{39}, 100))
	fork, err := withPeers(t, dir, other).Fork()
	must(t, err)
	defer fork.Release()
	var state bytes.Buffer
	must(t, fork.Persist(&state))
	restored := open(t, t.TempDir())
	must(t, errors.Join(restored.Restore(&state), restored.Audit()))
	got, _ := restored.Stats()
	if all, _ := other.Stats(); got.Envelopes != all.Envelopes-1 {
		t.Errorf("got %d of %d envelopes, want all but one", got.Envelopes, all.Envelopes)
	}
}
