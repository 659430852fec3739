//go:build unix

package process

import (
	"fmt"
	"os/exec"
	"syscall"
	"time"
)

// endGrace is the delay between SIGTERM and SIGKILL.
const endGrace = 2 * time.Second

// A group is a program and the processes that it starts: a process group, which the program leads. A guard kills the group when
// its input ends, so the group does not outlive this process even if that is killed.
type group struct {
	id    int
	guard *exec.Cmd
}

// startGroup starts cmd in a new group. The caller must call end or release.
func startGroup(cmd *exec.Cmd) (*group, error) {
	guard := exec.Command("sh", "-c", `read id || exit; read rest; kill -KILL "-$id"`)
	guard.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // signals for this process's group or for cmd's must miss it

	input, err := guard.StdinPipe() // guard holds it open until Wait
	if err != nil {
		return nil, err
	}
	if err := guard.Start(); err != nil {
		return nil, err
	}
	g := &group{guard: guard}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		g.release()
		return nil, err
	}
	g.id = cmd.Process.Pid
	_, _ = fmt.Fprintln(input, g.id) // fails only if somebody has killed the guard
	return g, nil
}

// end stops all processes of the group, and returns when none of them can run any more.
func (g *group) end() {
	defer g.release() // this process may be killed during the grace
	all := -g.id
	_ = syscall.Kill(all, syscall.SIGTERM)
	for deadline := time.Now().Add(endGrace); syscall.Kill(all, 0) == nil; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			_ = syscall.Kill(all, syscall.SIGKILL)
			return
		}
	}
}

// release lets the group's processes run on.
func (g *group) release() {
	_ = g.guard.Process.Kill()
	_ = g.guard.Wait()
}
