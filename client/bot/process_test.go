package bot

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
)

// faulty is a log whose calls fail first, and that records what a Watcher is told.
type faulty struct {
	*memory
	answerErrors []error
	asideErrors  []error
	told         []string
}

func next(errs *[]error) (err error) {
	if len(*errs) > 0 {
		err, *errs = (*errs)[0], (*errs)[1:]
	}
	return err
}

func (f *faulty) Answer(ctx context.Context, to Item[string], text string) error {
	if err := next(&f.answerErrors); err != nil {
		return err
	}
	return f.memory.Answer(ctx, to, text)
}

func (f *faulty) SetAside(ctx context.Context, seq int64, cause error) error {
	if err := next(&f.asideErrors); err != nil {
		return err
	}
	return f.memory.SetAside(ctx, seq, cause)
}

func (f *faulty) Failed(_ context.Context, _ int64, try int, pause time.Duration, cause error) {
	f.told = append(f.told, fmt.Sprint(try, " ", pause, " ", cause))
}

func (f *faulty) Ended(context.Context, int64) { f.told = append(f.told, "ended") }

func TestHandlerRunsAgainOnlyAfterItsOwnFailure(t *testing.T) {
	broken := errors.New("broken")
	for _, c := range []struct {
		name                 string
		handler              []error
		log                  faulty
		runs, answers, aside int
		told                 []string
	}{
		{name: "handler fails twice", handler: []error{broken, broken}, runs: 3, answers: 1,
			told: []string{"1 1s broken", "2 2s broken", "ended"}},
		{name: "final error", handler: []error{Final(broken)}, runs: 1, aside: 1},
		{name: "answer fails", log: faulty{answerErrors: []error{broken}}, runs: 1, answers: 1, told: []string{"1 1s broken", "ended"}},
		{name: "answered before a crash", log: faulty{answerErrors: []error{fault.Exists}}, runs: 1},
		{name: "setting aside fails", handler: []error{Final(broken)}, log: faulty{asideErrors: []error{broken}}, runs: 1, aside: 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log, runs := &c.log, 0
				log.memory = newMemory(1, "a")
				ctx, stop := context.WithTimeout(t.Context(), time.Hour)
				defer stop()
				_ = Run(ctx, log, func(context.Context, string) (string, error) {
					runs++
					return "answer", next(&c.handler)
				})
				if runs != c.runs || len(log.answers) != c.answers || len(log.aside) != c.aside || log.acked != 1 {
					t.Errorf("got %d runs, the answers %q, %v set aside and %d acknowledged; want %d, %d, %d and 1", runs,
						log.answers, log.aside, log.acked, c.runs, c.answers, c.aside)
				}
				if !slices.Equal(log.told, c.told) {
					t.Errorf("the watcher got %q, want %q", log.told, c.told)
				}
			})
		})
	}
}
