package main

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// One thread of Go's, which nobody can name, wakes up thousands of times a second unless it may oversleep.
func TestEveryThreadOfANodeMayOversleep(t *testing.T) {
	testenv.Long(t)
	dev := exec.Command("swarmd", "dev", "--nodes", "3")
	dev.Env = append(os.Environ(), "SESSIONCTL_HOME="+t.TempDir(), "TMPDIR="+t.TempDir())
	out, err := dev.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := dev.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = dev.Process.Signal(os.Interrupt)
		_ = dev.Wait()
	}()
	if line, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		t.Fatalf("no ready line: %q, %v", line, err)
	}
	name, err := os.ReadFile(fmt.Sprintf("/proc/%d/comm", dev.Process.Pid))
	if err != nil || strings.TrimSpace(string(name)) == "exe" {
		t.Errorf("the process is called %q, %v, want the name of its program", name, err)
	}
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", dev.Process.Pid))
	if err != nil || len(threads) < 2 {
		t.Fatalf("got threads %q, %v", threads, err)
	}
	for _, thread := range threads {
		b, err := os.ReadFile("/proc/" + filepath.Base(thread) + "/timerslack_ns")
		if os.IsNotExist(err) {
			continue // it has ended
		}
		if has, _ := strconv.Atoi(strings.TrimSpace(string(b))); err != nil || has < int(slack) {
			t.Errorf("thread %s: got %q, %v, want %d ns or more", filepath.Base(thread), b, err, slack)
		}
	}
}
