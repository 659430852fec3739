//go:build unix

package desktop

import (
	"os/exec"
	"syscall"
)

// Detach makes a command outlive the terminal or the launcher that starts it.
func Detach(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} }

func hideConsole(*exec.Cmd) {}
