package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestRootAddsNothingToTheHomeOfAnotherUser(t *testing.T) {
	testenv.NoRace(t)
	term := newShell(t)
	if err := os.Chown(term.home, 4321, 4321); err != nil {
		t.Skipf("needs root: %v", err)
	}
	term.do("context", "list") // a directory that root names may be anybody's

	profiles := filepath.Join(term.home, "profiles")
	if err := errors.Join(os.MkdirAll(profiles, 0o700), os.Chown(profiles, 4321, 4321)); err != nil {
		t.Fatal(err)
	}
	for _, command := range [][]string{{"context", "add", "club", term.file}, {"-p", "second", "init"}} {
		if code, stdout, stderr := term.try(command...); code == 0 || !strings.Contains(stdout+stderr, "sudo -u") {
			t.Errorf("%s: got exit code %d and %s%s, want a refusal", command, code, stdout, stderr)
		}
	}
	term.do("version")
	for dir, want := range map[string]int{term.home: 1, profiles: 0} {
		if files, err := os.ReadDir(dir); err != nil || len(files) != want {
			t.Errorf("%s: got the files %v, %v, want %d", dir, files, err, want)
		}
	}
}
