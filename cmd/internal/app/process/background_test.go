//go:build !windows

package process

import (
	"bytes"
	"io"
	"os"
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
	cmd := Shell(t.Context(), `(exec 3>done; cat go; echo late && echo late >&2 && echo alive >&3) & echo started`)
	cmd.Dir = dir
	var out bytes.Buffer
	if err := Run(cmd, &out, io.Discard); err != nil || out.String() != "started\n" {
		t.Fatalf("got %q, %v; want the program's output", &out, err)
	}
	go func() { _ = os.WriteFile(filepath.Join(dir, "go"), nil, 0) }()
	if got, err := os.ReadFile(filepath.Join(dir, "done")); err != nil || string(got) != "alive\n" || out.String() != "started\n" {
		t.Errorf("the job: got %q, %v, and the output %q", got, err, &out)
	}
	if err := Run(Shell(t.Context(), "exit 3"), io.Discard, io.Discard); err == nil {
		t.Error("a failure counts as success")
	}
}
