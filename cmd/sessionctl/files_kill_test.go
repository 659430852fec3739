//go:build unix

package main

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// TestKilledTransfersResume kills who sends a file and then who fetches it, each in the middle, as kill -9
// does.
func TestKilledTransfersResume(t *testing.T) {
	testenv.Long(t)
	term := newShell(t)
	alice := term.do("-p", "alice", "init")["account_id"].(string)
	bob := term.do("-p", "bob", "init")["account_id"].(string)
	want := make([]byte, 12_000_000)
	rand.NewChaCha8([32]byte{}).Read(want)
	file, out := filepath.Join(t.TempDir(), "film.bin"), t.TempDir()
	if err := os.WriteFile(file, want, 0o600); err != nil {
		t.Fatal(err)
	}
	// inProfile waits until the profile has a sealed file, of so many bytes at least.
	inProfile := func(writer runner, name, pattern string, size int64) {
		t.Helper()
		for deadline := time.Now().Add(patience); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
			found, _ := filepath.Glob(filepath.Join(term.home, "profiles", name, "files", pattern))
			for _, path := range found {
				if info, err := os.Stat(path); err == nil && info.Size() >= size {
					return
				}
			}
			writer.MustRun(t)
		}
		t.Fatalf("%s has no %s of %d bytes", name, pattern, size)
	}

	term.do("-p", "alice", "send", bob, "-f", file, "--wait", "queued")
	for range 2 { // a machine that is fast may have stored it before the second death
		sender := term.process("-p", "alice", "resend", "last")
		time.Sleep(400 * time.Millisecond)
		_ = sender.Stop(os.Kill)
	}
	if code, _, errs := term.try("-p", "alice", "resend", "last"); code != 0 &&
		!strings.Contains(errs, "stored") {
		t.Errorf("the sender does not go on: exit code %d, %s", code, errs)
	}
	term.do("-p", "bob", "receive")

	reader := term.process("-p", "bob", "attachment", "get", "last:"+alice, "--out", out)
	inProfile(reader, "bob", "part-*", int64(len(want)/4))
	_ = reader.Stop(os.Kill)
	if left, err := os.ReadDir(out); err != nil || len(left) > 0 {
		t.Errorf("after the reader's death the folder has %v, %v, want nothing", left, err)
	}
	term.do("-p", "bob", "attachment", "get", "last:"+alice, "--out", out)
	if got, err := os.ReadFile(filepath.Join(out, "film.bin")); err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %d bytes, %v, want the %d that were sent", len(got), err, len(want))
	}
}
