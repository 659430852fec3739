package client_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// A brief run has time for only a few requests in a row. These tests check that no chain of requests grows with the work.

func TestSyncDoesNotAwaitLaterCopies(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 3, Swarms: 1}, func(t *testing.T, w *swarmtest.World) {
		alice, words := create(t, w, "alice")
		link(t, w, alice, words, "phone").stop()
		w.Net.Shape(memnet.Quality{Delay: 50 * time.Millisecond})
		time.Sleep(time.Minute) // until the cluster and the account are idle
		var writer sync.WaitGroup
		writing, stop := context.WithTimeout(t.Context(), 20*time.Second)
		writer.Go(func() {
			for ; writing.Err() == nil; time.Sleep(100 * time.Millisecond) {
				_, _ = alice.Send(writing, alice.id(), client.Outgoing{Text: "a note"}) // the last one is cut off
			}
		})
		time.Sleep(2 * time.Second)
		began := time.Now()
		must(t, alice.SyncToHeads(patient(t)))
		if took := time.Since(began); took > 4*time.Second {
			t.Errorf("the sync took %v, want at most ten requests of 400 ms", took)
		}
		stop()
		writer.Wait()
	})
}

func TestQueuedCopiesShareRequests(t *testing.T) {
	const notes = 30
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, words := create(t, m, "alice")
		phone := link(t, m, alice, words, "phone")
		alice.stop()
		queued := make(chan struct{})
		var requests atomic.Int32
		alice = alice.reopenTapped(t, func(r *envelope.Request) error {
			if put, ok := r.Ops[0].(envelope.Store); ok && put.Namespace == envelope.Sync {
				<-queued
				requests.Add(1)
			}
			return nil
		})
		for i := range notes {
			_, err := alice.Send(patient(t), alice.id(), client.Outgoing{Text: fmt.Sprint("note ", i)})
			must(t, err)
		}
		close(queued)
		for i := range notes {
			phone.message(t, fmt.Sprint("note ", i))
		}
		if got := requests.Load(); got > notes/3 {
			t.Errorf("got %d requests for %d notes, want at most %d", got, notes, notes/3)
		}
	})
}

func TestUpkeepOfGroupsRunsConcurrently(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1}, func(t *testing.T, w *swarmtest.World) {
		var accounts []*device
		for _, groups := range []int{1, 10} {
			d, _ := create(t, w, fmt.Sprint("admin of ", groups))
			for range groups {
				d.group(t, "club")
			}
			must(t, d.Idle(patient(t)))
			d.stop()
			accounts = append(accounts, d)
		}
		w.Off(t, 9*day)
		time.Sleep(6 * time.Second)
		w.Net.Shape(memnet.Quality{Delay: 50 * time.Millisecond})
		var took []time.Duration
		for _, d := range accounts {
			began := time.Now()
			d = d.reopen(t)
			must(t, d.WaitOnline(patient(t)))
			d.Maintain(patient(t))
			took = append(took, time.Since(began))
		}
		if took[1] > 2*took[0] {
			t.Errorf("the upkeep took %v with ten groups and %v with one, want at most twice as long", took[1], took[0])
		}
	})
}
