package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// sendFile sends a small file from alice to bob.
func (term *shell) sendFile(name string) {
	path := filepath.Join(term.t.TempDir(), name)
	if err := os.WriteFile(path, []byte(name), 0o600); err != nil {
		term.t.Fatal(err)
	}
	term.do("-p", "alice", "send", "bob", "-f", path)
}

func TestChatDownloadsFilesAndShowsWhenOthersExpire(t *testing.T) {
	testenv.Extended(t)
	term := newShell(t)
	term.introduce("alice", "bob")
	term.do("-p", "bob", "settings", "set", "download-size", "off")
	term.sendFile("minutes.txt")
	bob := term.sit(100, 24, "-p", "bob", "chat", "alice")
	bob.sees("minutes.txt", "not downloaded, expires 20")
	term.do("-p", "bob", "settings", "set", "download-size", "default")
	bob.until("the file as downloaded", func(screen string) bool { return !strings.Contains(screen, "not downloaded") })
}

func TestDaemonDownloadsFiles(t *testing.T) {
	testenv.Extended(t)
	term := newShell(t)
	term.introduce("alice", "bob")
	defer term.daemon("bob")()
	term.sendFile("minutes.txt")
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		if term.do("-p", "bob", "storage", "show")["file_bytes"] != 0.0 {
			return
		}
	}
	t.Error("the file was not downloaded")
}
