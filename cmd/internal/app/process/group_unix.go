//go:build unix

package process

import (
	"os/exec"
	"syscall"
	"time"
)

// endGrace is how long the processes of a group have between SIGTERM and SIGKILL.
const endGrace = 2 * time.Second

// A group is a program and all processes that it starts: a process group. Its leader is a guard that kills the group when its
// input ends, so the group does not outlive this process even if that is killed.
type group struct{ guard *exec.Cmd }

// startGroup starts cmd in a new group. The caller must call end or release.
func startGroup(cmd *exec.Cmd) (*group, error) {
	guard := exec.Command("sh", "-c", "read line; kill -KILL 0")
	guard.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if _, err := guard.StdinPipe(); err != nil { // guard holds it open until Wait
		return nil, err
	}
	if err := guard.Start(); err != nil {
		return nil, err
	}
	g := &group{guard: guard}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: guard.Process.Pid}
	if err := cmd.Start(); err != nil {
		g.release()
		return nil, err
	}
	return g, nil
}

// end stops all processes of the group, and returns when none of them can run any more.
func (g *group) end() {
	all := -g.guard.Process.Pid
	_ = syscall.Kill(all, syscall.SIGTERM)
	g.release()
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
