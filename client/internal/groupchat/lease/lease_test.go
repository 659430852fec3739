package lease

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
)

func testTurns(most int) *Pool {
	return NewPool(func() int { return most }, 30*time.Second)
}

func groupNo(n byte) ident.GroupID { return ident.GroupID{ident.GroupType, n} }

// TestGroupsTakeTurns lets three groups follow two circuits: the one that was quiet for longest makes room,
// none too early.
func TestGroupsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ts, ctx := testTurns(2), t.Context()
		a, _ := ts.Acquire(ctx, groupNo(1))
		b, _ := ts.Acquire(ctx, groupNo(2))
		also, _ := ts.Acquire(ctx, groupNo(2))
		if a == nil || b != also {
			t.Fatal("two groups have no turns, or one has two")
		}
		time.Sleep(20 * time.Second)
		ts.Touch(a)
		got := make(chan *Lease, 1)
		go func() {
			c, _ := ts.Acquire(ctx, groupNo(3))
			got <- c
		}()
		time.Sleep(9 * time.Second)
		select {
		case <-b.over:
			t.Fatal("a turn ended early")
		case <-a.over:
			t.Fatal("the group with news made room")
		default:
		}
		<-b.over
		ts.Release(groupNo(2), b)
		if len(got) > 0 {
			t.Fatal("a third group is followed before the last subscription of the second ended")
		}
		ts.Release(groupNo(2), also)
		c := <-got
		ts.Release(groupNo(1), a)
		ts.Release(groupNo(3), c)
		if len(ts.held) != 0 || ts.timer != nil {
			t.Errorf("%d turns are held at the end", len(ts.held))
		}
	})
}

// TestBusyGroupsTakeTurns: a group that is never quiet does not keep its turn for ever.
func TestBusyGroupsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ts, ctx := testTurns(1), t.Context()
		busy, _ := ts.Acquire(ctx, groupNo(1))
		go func() {
			for t := time.NewTicker(time.Second); ; {
				select {
				case <-t.C:
					ts.Touch(busy)
				case <-busy.over:
					ts.Release(groupNo(1), busy)
					return
				}
			}
		}()
		begin := time.Now()
		h, _ := ts.Acquire(ctx, groupNo(2))
		if waited := time.Since(begin); waited != maxLease*ts.least {
			t.Errorf("waited for %v, want %v", waited, maxLease*ts.least)
		}
		ts.Release(groupNo(2), h)
	})
}

func TestUrgentGroupHasPriority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ts, ctx := testTurns(1), t.Context()
		a, _ := ts.Acquire(ctx, groupNo(1))
		order := make(chan byte, 2)
		for n := byte(2); n <= 3; n++ {
			go func() {
				h, _ := ts.Acquire(ctx, groupNo(n))
				order <- n
				ts.Release(groupNo(n), h)
			}()
			synctest.Wait()
		}
		ts.Hurry(groupNo(3))
		<-a.over // at once
		ts.Release(groupNo(1), a)
		if first := <-order; first != 3 {
			t.Errorf("group %d came first, want 3", first)
		}
		<-order
	})
}

func TestWaitForATurnEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ts := testTurns(1)
		a, _ := ts.Acquire(t.Context(), groupNo(1))
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() {
			_, err := ts.Acquire(ctx, groupNo(2))
			done <- err
		}()
		synctest.Wait()
		stop()
		if err := <-done; err == nil || len(ts.waiting) != 0 || ts.timer != nil {
			t.Errorf("got %v and %d that wait", err, len(ts.waiting))
		}
		ts.Release(groupNo(1), a)
	})
}
