package main

import (
	"os"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// slack is by how much the kernel may let a thread of a node oversleep.
const slack = 2 * time.Millisecond

// raiseTimerSlack lets the threads of this process sleep longer than they ask for. Go has one that looks
// after the others every 20 us while any of them works, which took up to a quarter of a node's processor
// time. That thread is there before any line of ours, and takes the kernel's setting from the one that made
// it. So the process replaces itself by the same program, once. What fails leaves it as it was.
func raiseTimerSlack() {
	runtime.LockOSThread() // the setting is a thread's
	defer runtime.UnlockOSThread()
	has, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	if err != nil || has >= int(slack) || unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(slack), 0, 0, 0) != nil {
		return
	}
	if self, err := os.Executable(); err == nil {
		_ = syscall.Exec(self, os.Args, os.Environ()) // by its name: the process is called after it
	}
}
