package e2e

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// TestFirstMessageIsTwoCommandsAway types what the README begins with, with the commands that people have.
func TestFirstMessageIsTwoCommandsAway(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	home := t.TempDir()
	dev := exec.Command(binary(t, "swarmd"), "dev", "--nodes", "3", "--users", "alice,bob")
	dev.Env = append(os.Environ(), "SESSIONCTL_HOME="+home)
	dev.Stderr = os.Stderr
	out, err := dev.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := dev.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = dev.Process.Kill() })
	if line, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		t.Fatalf("swarmd dev is not ready: %v after %q", err, line)
	}
	person := func(name string) *device {
		return &device{t: t, bin: binary(t, "sessionctl"), home: home, name: name}
	}
	person("alice").send("bob", "hello")
	if got := person("bob").do("receive"); got.text("text") != "hello" || got["request"] == true {
		t.Errorf("Bob got %v, want hello of a contact", got)
	}
	if err := dev.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	if err := dev.Wait(); err != nil {
		t.Errorf("swarmd dev ended with %v", err)
	}
	if left, _ := filepath.Glob(filepath.Join(home, "profiles", "*", "key")); len(left) > 0 {
		t.Errorf("the accounts of a cluster that is gone are still there: %v", left)
	}
}
