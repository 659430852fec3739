//go:build unix || windows

package process

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"time"
)

// outputGrace is how long the output of a program that has exited may stay open, because a job of it has inherited it.
const outputGrace = time.Second

// A Script is a line for the system's shell that may leave jobs in the background.
type Script struct {
	Line  string
	Dir   string   // "": the working directory
	Env   []string // KEY=VALUE, in addition to this process's environment
	Input string
}

// Run runs the script. Its own exit decides the result. If it succeeds, its jobs keep running, and what they write later is discarded.
// If it fails, ctx ends or this process dies first, they are ended with it, so that it can be run again.
func (s Script) Run(ctx context.Context, stdout, stderr io.Writer) error {
	cmd := shell(context.WithoutCancel(ctx), s.Line) // package exec would kill only the shell
	cmd.Dir = s.Dir
	cmd.Env = append(cmd.Environ(), s.Env...)
	cmd.Stdin = strings.NewReader(s.Input)
	out, err := newOutlet(stdout)
	if err != nil {
		return err
	}
	defer out.detach()
	errs, err := newOutlet(stderr)
	if err != nil {
		return err
	}
	defer errs.detach()
	cmd.Stdout = out.input
	cmd.Stderr = errs.input
	err = runInGroup(ctx, cmd)
	deadline := time.Now().Add(outputGrace)
	out.drain(deadline)
	errs.drain(deadline)
	return err
}

func runInGroup(ctx context.Context, cmd *exec.Cmd) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	cmd.WaitDelay = outputGrace // for a job that holds unread input
	g, err := startGroup(cmd)
	if err != nil {
		return err
	}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	select {
	case err = <-exited:
	case <-ctx.Done():
		g.end()
		_ = cmd.Process.Kill() // it may have left the group
		<-exited
		return ctx.Err()
	}
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		g.end()
		return err
	}
	g.release()
	return nil
}

// An outlet copies a pipe to a writer. It reads on after detach, because a job that writes to a closed pipe is killed.
type outlet struct {
	input *os.File
	ended chan struct{}

	mu sync.Mutex
	to io.Writer
}

func newOutlet(to io.Writer) (*outlet, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	o := &outlet{input: w, ended: make(chan struct{}), to: to}
	go func() {
		defer close(o.ended)
		defer r.Close()
		_, _ = io.Copy(o, r)
	}()
	return o, nil
}

func (o *outlet) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.to.Write(b)
}

// drain waits until no process can write any more, or a deadline.
func (o *outlet) drain(deadline time.Time) {
	_ = o.input.Close()
	select {
	case <-o.ended:
	case <-time.After(time.Until(deadline)):
	}
}

func (o *outlet) detach() {
	_ = o.input.Close()
	o.mu.Lock()
	defer o.mu.Unlock()
	o.to = io.Discard
}
