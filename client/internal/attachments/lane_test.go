package attachments

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestLaneLetsNoMoreGoThanItsWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLane(func(time.Time) bool { return true })
		enter := func() (leave func()) {
			leave, err := l.enter(t.Context(), time.Now())
			if err != nil {
				t.Error(err)
			}
			return leave
		}
		var leave func()
		for range firstWindow {
			leave = enter()
		}
		entered := make(chan func(), 1)
		go func() { entered <- enter() }()
		synctest.Wait()
		if len(entered) > 0 {
			t.Errorf("%d chunks are under way, want %d", firstWindow+1, firstWindow)
		}
		leave()
		<-entered
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := l.enter(ctx, time.Now()); !errors.Is(err, context.Canceled) {
			t.Errorf("given up: got %v, want %v", err, context.Canceled)
		}
	})
}

func TestNodesThatAreSilentHoldUpNoOtherFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLane(func(time.Time) bool { return true })
		var late []func()
		for range firstWindow {
			leave, err := l.enter(t.Context(), time.Now())
			if err != nil {
				t.Fatal(err)
			}
			late = append(late, leave)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for range firstWindow {
			if _, err := l.enter(ctx, time.Now()); err != nil {
				t.Fatalf("others wait for chunks that nobody answers: %v", err)
			}
		}
		for _, leave := range late {
			leave()
		}
		if l.busy != firstWindow {
			t.Errorf("%d chunks are under way, want %d: each leaves once", l.busy, firstWindow)
		}
	})
}

func TestFileAloneHasTheWholeLane(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		waits := false
		l := newLane(func(time.Time) bool { return waits })
		var leave []func()
		for range maxWindow {
			f, err := l.enter(t.Context(), time.Now())
			if err != nil {
				t.Fatal(err)
			}
			leave = append(leave, f)
		}
		waits = true
		leave[0]()
		if l.tryEnter(time.Now()) {
			t.Error("a chunk leaves beside 15 others while somebody waits for messages")
		}
		for _, f := range leave[1:] {
			f()
		}
		if !l.tryEnter(time.Now()) {
			t.Error("no chunk leaves while none is under way")
		}
	})
}
