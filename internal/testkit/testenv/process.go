package testenv

import (
	"os"
	"os/exec"
	"testing"
)

// A Process is a program that runs beside a test.
type Process struct {
	cmd    *exec.Cmd
	exited chan struct{}
	err    error // of cmd.Wait; set before exited is closed
}

// Start starts cmd, which the caller must end. It must have no pipes from StdoutPipe or StderrPipe. A test that reads
// those needs no Process: it notices the exit by the end of the output.
func Start(t testing.TB, cmd *exec.Cmd) *Process {
	t.Helper()
	if err := cmd.Start(); err != nil {
		t.Fatalf("start %s: %v", cmd.Path, err)
	}
	p := &Process{cmd: cmd, exited: make(chan struct{})}
	go func() {
		p.err = cmd.Wait()
		close(p.exited)
	}()
	return p
}

// Pid returns the ID of the process.
func (p *Process) Pid() int { return p.cmd.Process.Pid }

// Signal sends a signal. It fails if the process has exited.
func (p *Process) Signal(s os.Signal) error { return p.cmd.Process.Signal(s) }

// Wait waits for the exit, and returns the result of exec.Cmd.Wait. It may be called repeatedly.
func (p *Process) Wait() error {
	<-p.exited
	return p.err
}

// ExitCode waits for the exit and returns its code, or -1 after a signal.
func (p *Process) ExitCode() int {
	<-p.exited
	return p.cmd.ProcessState.ExitCode()
}

// Stop sends a signal unless the process has exited, and returns the result of Wait.
func (p *Process) Stop(s os.Signal) error {
	_ = p.Signal(s)
	return p.Wait()
}

// Exited reports whether the process has exited.
func (p *Process) Exited() bool {
	select {
	case <-p.exited:
		return true
	default:
		return false
	}
}

// MustRun fails the test if the process has exited. Call it in every round of a loop that waits for the process, which
// would otherwise last until its timeout.
func (p *Process) MustRun(t testing.TB) {
	t.Helper()
	if p.Exited() {
		t.Fatalf("%s has ended with %v", p.cmd, p.cmd.ProcessState)
	}
}
