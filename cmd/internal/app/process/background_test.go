//go:build !windows

package process

import (
	"bytes"
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestProgramThatLeavesAJobSucceedsAndTheJobLives(t *testing.T) {
	testenv.Long(t)
	dir := t.TempDir()
	for _, name := range []string{"go", "done"} {
		if err := syscall.Mkfifo(filepath.Join(dir, name), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	script := Script{Line: `(exec 3>done; cat go; echo late && echo late >&2 && echo alive >&3) & echo started`, Dir: dir}
	var out bytes.Buffer
	if err := script.Run(t.Context(), &out, io.Discard); err != nil || out.String() != "started\n" {
		t.Fatalf("got %q, %v; want the program's output", &out, err)
	}
	go func() { _ = os.WriteFile(filepath.Join(dir, "go"), nil, 0) }()
	if got, err := os.ReadFile(filepath.Join(dir, "done")); err != nil || string(got) != "alive\n" || out.String() != "started\n" {
		t.Errorf("the job: got %q, %v, and the output %q", got, err, &out)
	}
	if err := (Script{Line: "exit 3"}).Run(t.Context(), io.Discard, io.Discard); err == nil {
		t.Error("a failure counts as success")
	}
}

func TestScriptThatDoesNotSucceedEndsWithItsJobs(t *testing.T) {
	for name, line := range map[string]string{
		"cancelled":       `(exec 3>alive; echo started; sleep 86400) & wait`,
		"ignores SIGTERM": `trap "" TERM; (exec 3>alive; echo started; sleep 86400) & wait`,
		"fails":           `exec 3>alive; sleep 86400 & exit 1`,
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			ended := watchPipe(t, filepath.Join(dir, "alive"))
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if err := (Script{Line: line, Dir: dir}).Run(ctx, onWrite(cancel), io.Discard); err == nil {
				t.Error("got no error")
			}
			<-ended
		})
	}
}

func TestScriptEndsWithTheProcessThatRunsIt(t *testing.T) {
	// The process is killed once the script has written to its standard output. What it writes to the other one cancels it.
	for name, line := range map[string]string{
		"running":       `(exec 3>alive; echo started; sleep 86400) & wait`,
		"after-SIGTERM": `exec 3>alive; trap "" TERM; sleep 86400 & trap "echo stopping" TERM; echo started >&2; wait; wait`,
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if dir := os.Getenv("SCRIPT_DIR"); dir != "" {
				t.Fatal(Script{Line: line, Dir: dir}.Run(ctx, os.Stdout, onWrite(cancel)))
			}
			testenv.Long(t)
			dir := t.TempDir()
			ended := watchPipe(t, filepath.Join(dir, "alive"))
			cmd := exec.CommandContext(ctx, os.Args[0], "-test.run=^"+t.Name()+"$")
			cmd.Env = append(os.Environ(), "SCRIPT_DIR="+dir)
			cmd.Stdout = onWrite(cancel)
			if err := cmd.Run(); cmd.ProcessState.Exited() {
				t.Fatalf("got %v, want the process killed", err)
			}
			<-ended
		})
	}
}

// watchPipe makes a named pipe. The channel is closed when the last process that has opened it for writing has ended.
func watchPipe(t *testing.T, path string) <-chan struct{} {
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_, _ = os.ReadFile(path)
	}()
	return ended
}

// onWrite is a writer that calls a function.
type onWrite func()

func (f onWrite) Write(b []byte) (int, error) {
	f()
	return len(b), nil
}
