package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/windows"
)

// shell returns a command that runs a line which the user has written, in the system's shell.
func shell(ctx context.Context, line string) *exec.Cmd {
	program := cmp.Or(os.Getenv("ComSpec"), "cmd.exe")
	cmd := exec.CommandContext(ctx, program)
	// cmd.exe does not understand the quoting of package exec. With /s it removes only the outer quotation marks.
	cmd.SysProcAttr = &syscall.SysProcAttr{CmdLine: `"` + program + `" /d /v:off /s /c "` + line + `"`,
		CreationFlags: windowFlags()}
	return cmd
}

// withFile returns a command for a line with a path as its last argument. Others choose file names, so no shell may
// see it, not even the one that runs a batch file.
func withFile(ctx context.Context, line, path string) *exec.Cmd {
	cmd := single(ctx, line)
	cmd.Args = append(cmd.Args, path)
	if extension := strings.ToLower(filepath.Ext(cmd.Path)); extension == ".bat" || extension == ".cmd" {
		cmd.Err = fmt.Errorf("%s is a batch file, which could run a file's name: name the program itself", cmd.Path)
	}
	return cmd
}

// single returns a command for a line that names one program and its arguments. The process is that program and no
// shell, so that it can be interrupted and killed.
func single(ctx context.Context, line string) *exec.Cmd {
	words, err := windows.DecomposeCommandLine(line)
	if err != nil || len(words) == 0 {
		return &exec.Cmd{Err: cmp.Or(err, errors.New("the command is empty"))}
	}
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.SysProcAttr = &syscall.SysProcAttr{CreationFlags: windows.CREATE_NEW_PROCESS_GROUP | windowFlags()}
	return cmd
}

// interrupt asks a process that single has started to finish its output and exit. Without a console it can only
// be killed.
func interrupt(p *os.Process) error {
	if windows.GenerateConsoleCtrlEvent(windows.CTRL_BREAK_EVENT, uint32(p.Pid)) != nil {
		return p.Kill()
	}
	return nil
}

// windowFlags keeps a process without a console, such as Starling.exe, from opening one for each command.
func windowFlags() uint32 {
	if _, err := windows.GetConsoleCP(); err != nil {
		return windows.CREATE_NO_WINDOW
	}
	return 0
}
