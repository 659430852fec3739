//go:build !windows

package process

import (
	"context"
	"os"
	"os/exec"
)

// shell returns a command that runs a line which the user has written, in the system's shell.
func shell(ctx context.Context, line string) *exec.Cmd {
	return exec.CommandContext(ctx, "sh", "-c", line)
}

// withFile returns a command for a line with a path as its last argument. Others choose file names, so the shell
// must not interpret it.
func withFile(ctx context.Context, line, path string) *exec.Cmd {
	return exec.CommandContext(ctx, "sh", "-c", line+` "$1"`, "sh", path)
}

// single returns a command for a line that names one program and its arguments. The process is that program and no
// shell, so that it can be interrupted and killed.
func single(ctx context.Context, line string) *exec.Cmd { return shell(ctx, "exec "+line) }

// interrupt asks a process that single has started to finish its output and exit.
func interrupt(p *os.Process) error { return p.Signal(os.Interrupt) }
