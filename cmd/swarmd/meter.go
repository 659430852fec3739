package main

import (
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/cli"
)

// meter shows on stderr how far a transfer is: in one line on a terminal, and otherwise in a line every
// few seconds.
type meter struct {
	ctx         context.Context
	done, total atomic.Int64 // bytes; total is 0 while it is unknown
	stop        func()
}

func newMeter(cmd *cobra.Command, what string) *meter {
	out := cli.NewOutput(cmd.ErrOrStderr())
	show, every := func(line string) { fmt.Fprintln(out, line) }, 5*time.Second
	if out.Screen() != nil {
		show, every = out.Redraw, 200*time.Millisecond
	}
	ctx, cancel := context.WithCancel(cmd.Context())
	p := &meter{ctx: cmd.Context()}
	var showing sync.WaitGroup
	showing.Go(func() {
		tick := time.NewTicker(every)
		defer tick.Stop()
		for began := time.Now(); ; {
			select {
			case <-tick.C:
				if p.done.Load() == 0 {
					began = time.Now().Add(-every / 2)
				}
				show(what + p.text(time.Since(began)))
			case <-ctx.Done():
				if out.Screen() != nil {
					out.Redraw("")
				}
				return
			}
		}
	})
	p.stop = func() { cancel(); showing.Wait() }
	return p
}

func (p *meter) text(took time.Duration) string {
	done, total := p.done.Load(), p.total.Load()
	rate := float64(done) / took.Seconds()
	switch {
	case done == 0:
		return ": preparing"
	case total == 0:
		return fmt.Sprintf(": %s, %s/s", humanize.IBytes(uint64(done)), humanize.IBytes(uint64(rate)))
	case done >= total:
		return ": finishing"
	}
	return fmt.Sprintf(": %d%%, %s of %s, %s/s, %.0f s left", 100*done/total, humanize.IBytes(uint64(done)),
		humanize.IBytes(uint64(total)), humanize.IBytes(uint64(rate)), float64(total-done)/rate)
}

// reader counts what is read from r, and fails once the command is interrupted.
func (p *meter) reader(r io.Reader, total int64) io.Reader {
	p.total.Store(total)
	return meteredReader{p, r}
}

type meteredReader struct {
	*meter
	r io.Reader
}

func (r meteredReader) Read(b []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := r.r.Read(b)
	r.done.Add(int64(n))
	return n, err
}
