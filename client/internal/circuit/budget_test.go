package circuit

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// keepChecking retries a circuit for second opinions to one replica until the test ends.
func (l *listener) keepChecking(t *testing.T, mailbox ident.MailboxID, replica ident.NodeID) {
	go func() {
		for sleep(t.Context(), retryMax) {
			_, _ = l.circuit(t.Context(), checkKey(mailbox, replica))
		}
	}()
}

func TestFailingChecksDoNotDelayTheInbox(t *testing.T) {
	const want = 15 * time.Second
	for quiet := 10 * time.Second; quiet < 18*time.Second; quiet += 900 * time.Millisecond {
		testenv.Bubble(t, func(t *testing.T) {
			l := startListener(t, true)
			// An earlier failure uses up the inbox's free replacement, and leaves a dead replica.
			inbox, err := l.circuit(t.Context(), l.keyFor(PurposeInbox, l.mailbox))
			if err != nil {
				t.Fatal(err)
			}
			dead := inbox.path.Storage
			l.cluster.crash(l.cluster.node(dead))
			<-l.ended
			pushes, ended := subscribe(t.Context(), l.Network, l.mailbox, 0)
			<-pushes
			for nth := range byte(3) {
				l.keepChecking(t, l.cluster.mailboxIn(0, nth), dead)
			}
			time.Sleep(quiet)

			l.noteBusy(l.guard)
			l.links.Partition(l.cluster.node(l.guard).host)
			began := time.Now()
			<-ended
			detected := time.Since(began)
			tokens := l.budget.Tokens()
			pushes, _ = subscribe(t.Context(), l.Network, l.mailbox, 0)
			<-pushes
			took := time.Since(began)
			t.Logf("detected after %v with %.0f tokens left, next push after %v", detected, tokens, took)
			if took > want {
				t.Errorf("%v after the first failure: got the next push after %v, want at most %v", quiet, took, want)
			}
		})
	}
}

func TestFailingInboxStaysWithinTheBudget(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		const (
			lasts = 10 * time.Minute
			paid  = (budgetBurst + int32(budgetRate)*int32(lasts/time.Second)) / busyCost
			free  = int32(lasts / repeatWithin) // for each slot
			most  = paid + 2*free + 1           // one may be on credit
		)
		c := five(t)
		own := c.mailboxIn(0, 1)
		n, _ := c.connect(t.TempDir(), own, nil)
		ctx, cancel := context.WithTimeout(t.Context(), lasts)
		defer cancel()
		var all sync.WaitGroup
		retry := func(k key, count *atomic.Int32) {
			all.Go(func() {
				s := new(slot)
				for sleep(ctx, retryMax) && n.spend(ctx, k, s) == nil {
					count.Add(1)
				}
			})
		}
		var inbox, send atomic.Int32
		retry(n.keyFor(PurposeInbox, own), &inbox)
		retry(n.keyFor(purposeSend, own), &send)
		for n.noteBusy(c.nodes[0].id); sleep(ctx, askEvery); {
			n.noteBusy(c.nodes[0].id)
		}
		all.Wait()
		t.Logf("inbox %d, send %d", inbox.Load(), send.Load())
		if got := inbox.Load() + send.Load(); got > most {
			t.Errorf("got %d circuits in %v, want at most %d", got, lasts, most)
		}
		if got := send.Load(); got <= free {
			t.Errorf("got %d circuits for sending, want more than the %d free ones", got, free)
		}
	})
}
