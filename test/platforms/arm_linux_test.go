package platforms

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestARM(t *testing.T) {
	testenv.Long(t)
	if isolated(t) {
		hostAndChat(t, "arm", "qemu-arm")
	}
}

func TestARM64(t *testing.T) {
	testenv.Long(t)
	if isolated(t) {
		hostAndChat(t, "arm64", "qemu-aarch64")
	}
}

// hostAndChat runs a node and one client in an emulator, and another client natively.
func hostAndChat(t *testing.T, arch, emulator string) {
	dir := t.TempDir()
	swarmd := built(t, arch, "swarmd", emulator)
	swarmd.env = append(swarmd.env, "SWARMD_CONFIG="+filepath.Join(dir, "swarmd.yaml"))
	alice, bob := built(t, arch, "sessionctl", emulator), built(t, runtime.GOARCH, "sessionctl")

	swarmd.run(t, "create", "--cluster", "pi", "--host", "127.0.0.1", "--out", dir, "--prepare")
	node := swarmd.start(t, "run")
	swarmd.until(t, node, ": ready", "status")
	invitation := regexp.MustCompile(`starling:invite/[\w-]+`).FindString(
		swarmd.run(t, "invite", "create", "--label", "friends", "--uses", "2"))
	aliceID := alice.signUp(t, "--name", "Alice", "--invite", invitation)
	bobID := bob.signUp(t, "--name", "Bob", "--invite", invitation)
	bob.run(t, "send", aliceID, "hello")
	alice.receives(t, "^hello$")

	content, file := bytes.Repeat([]byte("starling"), 40_000), filepath.Join(t.TempDir(), "notes.txt")
	must(t, os.WriteFile(file, content, 0o600))
	alice.run(t, "send", bobID, "a file", "-f", file)
	_ = node.Stop(os.Kill)
	swarmd.until(t, swarmd.start(t, "run"), ": ready", "status")
	bob.receives(t, "^a file$")
	saved := t.TempDir()
	bob.run(t, "attachment", "get", "last:"+aliceID, "--out", saved)
	if got, err := os.ReadFile(filepath.Join(saved, "notes.txt")); err != nil || !bytes.Equal(got, content) {
		t.Errorf("got %d bytes, %v; want the %d that were sent", len(got), err, len(content))
	}

	backup := filepath.Join(t.TempDir(), "pi.backup")
	swarmd.run(t, "backup", "save", backup)
	swarmd.run(t, "backup", "verify", backup)
}
