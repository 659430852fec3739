package attachments

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/sealedfile"
)

const admitted = 2 + spareChunks

func TestLaneSendsAtMostItsWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &lane{window: func() int { return 2 * sealedfile.SealedSize }, grew: new(notify.Broadcast).Watch}
		enter := func() (leave func()) {
			leave, err := l.enter(t.Context())
			if err != nil {
				t.Error(err)
			}
			return leave
		}
		var leave func()
		for range admitted {
			leave = enter()
		}
		entered := make(chan func(), 1)
		go func() { entered <- enter() }()
		synctest.Wait()
		if len(entered) > 0 {
			t.Errorf("%d chunks are under way, want %d", admitted+1, admitted)
		}
		leave()
		<-entered
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := l.enter(ctx); !errors.Is(err, context.Canceled) {
			t.Errorf("given up: got %v, want %v", err, context.Canceled)
		}
	})
}

func TestNodesThatAreSilentHoldUpNoOtherFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &lane{window: func() int { return 2 * sealedfile.SealedSize }, grew: new(notify.Broadcast).Watch}
		var late []func()
		for range admitted {
			leave, err := l.enter(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			late = append(late, leave)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for range admitted {
			if _, err := l.enter(ctx); err != nil {
				t.Fatalf("others wait for chunks that nobody answers: %v", err)
			}
		}
		for _, leave := range late {
			leave()
		}
		if l.busy != admitted {
			t.Errorf("%d chunks are under way, want %d: each leaves once", l.busy, admitted)
		}
	})
}

func TestLaneAdmitsMoreAsSoonAsTheWindowGrows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var window, entered atomic.Int64
		var grew notify.Broadcast
		l := &lane{window: func() int { return int(window.Load()) }, grew: grew.Watch}
		go func() {
			for {
				if _, err := l.enter(t.Context()); err != nil {
					return
				}
				entered.Add(1)
			}
		}()
		synctest.Wait()
		window.Store(20 * sealedfile.SealedSize)
		grew.Fire()
		synctest.Wait()
		if got := entered.Load(); got != 20+spareChunks {
			t.Errorf("%d chunks are under way, want %d", got, 20+spareChunks)
		}
	})
}
