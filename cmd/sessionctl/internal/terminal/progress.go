package terminal

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/cli"
)

const (
	spinAfter = 200 * time.Millisecond // waits shorter than this show nothing
	spinEvery = 120 * time.Millisecond
	barAfter  = 2 * time.Second
	barWidth  = 24
	lineEvery = 10 * time.Second // if stderr is not a terminal
)

// Waiting shows an activity until stop is called: a spinner on a terminal after 200 ms, and otherwise a line
// every 10 s.
func (t *Terminal) Waiting(what string) (stop func()) {
	return t.show(
		func(spinner byte, took time.Duration) string {
			return fmt.Sprintf("%c %s %s", spinner, what, render.Seconds(took))
		},
		func(took time.Duration) string { return fmt.Sprintf("still %s (%d s)", what, int(took.Seconds())) },
	)
}

// Progress is like Waiting, but after 2 s shows a bar with the amount, the speed and the time left. It calls
// count for each update.
func (t *Terminal) Progress(what string, count func() (done, total int, unit string)) (stop func()) {
	return t.show(
		func(spinner byte, took time.Duration) string {
			if done, total, unit := count(); took >= barAfter && total > 0 {
				return fmt.Sprintf("%s %s %s", what, bar(done, total), amount(done, total, unit, took))
			}
			return fmt.Sprintf("%c %s %s", spinner, what, render.Seconds(took))
		},
		func(took time.Duration) string {
			done, total, unit := count()
			return fmt.Sprintf("still %s: %s", what, amount(done, total, unit, took))
		},
	)
}

// ProgressOfBytes is Progress for bytes. It behaves like Waiting while the total is zero.
func (t *Terminal) ProgressOfBytes(what string, count func() (done, total int64)) (stop func()) {
	say := func(took time.Duration) (string, bool) {
		done, total := count()
		if total == 0 {
			return "", false
		}
		s := render.Size(done) + " of " + render.Size(total)
		if speed := float64(done) / took.Seconds(); done > 0 && took > 0 {
			left := time.Duration(float64(total-done) / speed * float64(time.Second))
			s += fmt.Sprintf(", %s/s, %s left", render.Size(int64(speed)), left.Round(time.Second))
		}
		return s, true
	}
	return t.show(
		func(spinner byte, took time.Duration) string {
			if s, ok := say(took); ok && took >= barAfter {
				done, total := count()
				return fmt.Sprintf("%s %s %s", what, bar(int(done), int(total)), s)
			}
			return fmt.Sprintf("%c %s %s", spinner, what, render.Seconds(took))
		},
		func(took time.Duration) string {
			if s, ok := say(took); ok {
				return fmt.Sprintf("still %s: %s", what, s)
			}
			return fmt.Sprintf("still %s (%d s)", what, int(took.Seconds()))
		},
	)
}

// show redraws a line on a terminal, or periodically prints one elsewhere, until stop is called.
func (t *Terminal) show(draw func(spinner byte, took time.Duration) string,
	line func(took time.Duration) string) (stop func()) {
	if t.Quiet || t.JSON {
		return func() {}
	}
	drawable := render.IsTerminal(t.Err)
	first, every := lineEvery, lineEvery
	if drawable {
		first, every = spinAfter, spinEvery
	}
	started := time.Now()
	quit, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		next := time.NewTimer(first)
		defer next.Stop()
		for i := 0; ; i++ {
			select {
			case <-quit:
				if drawable && i > 0 {
					cli.NewOutput(t.Err).Redraw("")
				}
				return
			case <-next.C:
				if drawable {
					cli.NewOutput(t.Err).Redraw(draw(`|/-\`[i%4], time.Since(started)))
				} else {
					fmt.Fprintln(t.Err, line(time.Since(started)))
				}
				next.Reset(every)
			}
		}
	}()
	var once sync.Once
	return func() { once.Do(func() { close(quit); <-ended }) }
}

// bar draws done of total.
func bar(done, total int) string {
	n := min(max(done*barWidth/total, 0), barWidth)
	return "[" + strings.Repeat("#", n) + strings.Repeat(".", barWidth-n) + "]"
}

// amount formats the progress, the speed and the estimated time left.
func amount(done, total int, unit string, took time.Duration) string {
	s := fmt.Sprintf("%d of %d %s", done, total, unit)
	if done <= 0 || took <= 0 {
		return s
	}
	speed := float64(done) / took.Seconds()
	s += fmt.Sprintf(", %.0f/s", speed)
	if done < total {
		left := time.Duration(float64(total-done) / speed * float64(time.Second))
		s += fmt.Sprintf(", %s left", left.Round(time.Second))
	}
	return s
}
