package main

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// TestDamageIsReportedWithAHint flips bits all over the store of a profile: each command answers as
// before, or says that the profile is damaged and how to go on.
func TestDamageIsReportedWithAHint(t *testing.T) {
	term := newShell(t)
	me := term.do("-p", "alice", "init", "--name", "Alice")["account_id"].(string)
	term.do("-p", "alice", "send", me, "a note")
	_, want, _ := term.try("-p", "alice", "log", "me")
	if !strings.Contains(want, "a note") {
		t.Fatalf("log: got %s", want)
	}
	dir, kept := filepath.Join(term.home, "profiles", "alice"), filepath.Join(t.TempDir(), "kept")
	if err := os.CopyFS(kept, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	store := filepath.Join(dir, "store.db")
	whole, err := os.ReadFile(store)
	if err != nil {
		t.Fatal(err)
	}
	lay := func(b []byte) {
		t.Helper()
		if err := errors.Join(os.RemoveAll(dir), os.CopyFS(dir, os.DirFS(kept)),
			os.WriteFile(store, b, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	random := rand.New(rand.NewPCG(1, 1))
	said := 0
	var damaged []byte
	for range 12 {
		b := bytes.Clone(whole)
		b[random.IntN(len(b))] ^= 1 << random.IntN(8)
		lay(b)
		code, out, errs := term.try("-p", "alice", "log", "me")
		switch {
		case code == 0 && out == want:
		case code == 1 && strings.Contains(errs, "STO-103") && strings.Contains(errs, "profile repair"):
			said++
			damaged = b
		default:
			t.Errorf("got exit code %d, %s%s", code, out, errs)
		}
	}
	if said == 0 {
		t.Fatal("no damage was found")
	}
	for _, verb := range []string{"init", "account show"} {
		lay(damaged)
		code, out, errs := term.try(append([]string{"-p", "alice"}, strings.Fields(verb)...)...)
		if code != 1 && !(code == 0 && verb == "account show") {
			t.Errorf("%s of a damaged profile: got exit code %d, %s%s", verb, code, out, errs)
		}
	}
	lay(whole)
	for _, name := range []string{"lock", "network"} { // they cannot be read
		path := filepath.Join(term.home, "profiles", "alice", name)
		_ = os.Rename(path, path+".away")
		_ = os.Mkdir(path, 0o700)
		code, out, errs := term.try("-p", "alice", "account", "show")
		if code != 1 || !strings.Contains(errs, "STO-105") {
			t.Errorf("%s: got exit code %d, %s%s", name, code, out, errs)
		}
		_ = os.Remove(path)
		_ = os.Rename(path+".away", path)
	}
	lay(damaged)
	if got := term.do("-p", "alice", "profile", "repair"); got["keys"] != true || got["kept_in"] == "" {
		t.Errorf("repair: got %v", got)
	}
	if _, out, errs := term.try("-p", "alice", "log", "me"); !strings.Contains(out, "a note") {
		t.Errorf("log after the repair: got %s%s", out, errs)
	}
}

// TestUnusableFilesAreNotReportedAsBugs puts directories in the place of a profile's files.
func TestUnusableFilesAreNotReportedAsBugs(t *testing.T) {
	for _, name := range []string{"key", "secrets", "store.db", "lock", "network"} {
		home := t.TempDir()
		if err := os.MkdirAll(filepath.Join(home, "profiles", "alice", name), 0o700); err != nil {
			t.Fatal(err)
		}
		var out, errs bytes.Buffer
		code := run(t.Context(), []string{"--home", home, "-p", "alice", "account", "show"}, strings.NewReader(""),
			&out, &errs)
		if code != 1 && code != 8 || !strings.Contains(errs.String(), "try: ") {
			t.Errorf("%s: got exit code %d, %s", name, code, errs.String())
		}
	}
}

func TestRepairWarnsOfLostMessages(t *testing.T) {
	testenv.Extended(t)
	term := newShell(t)
	me := term.do("-p", "alice", "init")["account_id"].(string)
	term.do("-p", "alice", "send", me, "a note")
	if code, _, errs := term.try("-p", "alice", "profile", "repair"); code != 0 || errs != "" {
		t.Errorf("repair of an intact profile: got exit code %d and %q, want 0 and no warning", code, errs)
	}
	store := filepath.Join(term.home, "profiles", "alice", "store.db")
	if err := os.WriteFile(store, bytes.Repeat([]byte("x"), 8192), 0o600); err != nil {
		t.Fatal(err)
	}
	code, out, errs := term.try("-p", "alice", "-q", "profile", "repair")
	if code != 0 || !strings.Contains(out, `"lost":true`) || !strings.Contains(errs, "messages may be lost") {
		t.Errorf("got exit code %d, %s%s; want 0 and a warning", code, out, errs)
	}
}
