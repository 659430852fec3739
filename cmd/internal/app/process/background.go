package process

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"sync"
	"time"
)

// outputGrace is how long the output of a program that has exited may stay open, because a job of it has inherited it.
const outputGrace = time.Second

// Run is like cmd.Run for a program that may leave jobs in the background. The program's own exit decides the result. Its jobs
// keep running, and what they write later is discarded.
func Run(cmd *exec.Cmd, stdout, stderr io.Writer) error {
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
	cmd.WaitDelay = outputGrace // for a job that holds unread input
	err = cmd.Run()
	deadline := time.Now().Add(outputGrace)
	out.drain(deadline)
	errs.drain(deadline)
	if errors.Is(err, exec.ErrWaitDelay) {
		return nil
	}
	return err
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
