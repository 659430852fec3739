package upgrade

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// link adds the profile added to the account of the profile existing.
func (l *lab) link(re release, existing string, ra release, added, wordsFile string, flags ...string) {
	l.Helper()
	var restoring sync.WaitGroup
	defer restoring.Wait()
	restoring.Go(func() {
		_, stderr, exit := l.run(ra, "sessionctl", "-p", added, "--timeout", "2m", "restore", "--words-file", wordsFile)
		if exit != 0 {
			l.Errorf("restore %s exits %d: %s", added, exit, stderr)
		}
	})
	var list struct{ Pending []struct{ Code string } }
	l.until(added+" asks for approval", func() bool {
		listed := l.ok(re, "sessionctl", "--json", "-p", existing, "device", "list")
		return json.Unmarshal([]byte(listed), &list) == nil && len(list.Pending) > 0
	})
	approve := []string{"--yes", "-p", existing, "device", "approve", list.Pending[0].Code}
	l.ok(re, "sessionctl", append(approve, flags...)...)
}

// createAlice makes an account in the profile "first". It returns the output of init and the file with the phrase.
func (l *lab) createAlice(r release) (created, wordsFile string) {
	l.Helper()
	created = l.ok(r, "sessionctl", "--json", "-p", "first", "init", "--name", "alice")
	wordsFile = filepath.Join(l.dir, "words")
	if err := os.WriteFile(wordsFile, regexp.MustCompile(`([a-z]+ ){23}[a-z]+`).Find([]byte(created)), 0o600); err != nil {
		l.Fatal(err)
	}
	return created, wordsFile
}

// People upgrade their devices one at a time. Each release links a device of the other here.
func TestDevicesOfTwoReleasesShareAnAccount(t *testing.T) {
	testenv.Long(t)
	for _, commit := range []string{ThirdRelease, FourthRelease, FifthRelease, SixthRelease} {
		t.Run(commit, func(t *testing.T) { shareAccount(t, commit) })
	}
}

func shareAccount(t *testing.T, commit string) {
	old, current := build(t, commit), build(t, "")
	l := newLab(t, current)
	accountID := regexp.MustCompile(`05[0-9a-f]{64}`)
	bob := accountID.FindString(l.ok(current, "sessionctl", "--json", "-p", "bob", "init", "--name", "bob"))
	created, words := l.createAlice(current)
	l.ok(current, "sessionctl", "-p", "bob", "contact", "add", accountID.FindString(created), "--nick", "alice")
	l.ok(current, "sessionctl", "-p", "first", "contact", "add", bob, "--nick", "bob")
	l.ok(current, "sessionctl", "-p", "first", "group", "create", "team", "bob")
	l.ok(current, "sessionctl", "-p", "bob", "sync", "pull")

	var texts []string
	write := func(r release, profile string, peers ...string) {
		l.hasOnce(r, profile, texts)
		for _, peer := range peers {
			text := profile + " to " + peer
			l.ok(r, "sessionctl", "-p", profile, "send", peer, text)
			texts = append(texts, text)
		}
	}
	write(current, "first", "bob", "team")
	l.link(current, "first", old, "second", words)
	write(old, "second", "bob", "team")
	l.link(old, "second", current, "third", words)
	write(current, "third", "bob", "team")
	write(current, "bob", "alice", "team")
	l.hasOnce(current, "first", texts)
	l.hasOnce(old, "second", texts)
	l.hasOnce(current, "third", texts)
	l.hasOnce(current, "second", texts)
}

// A recent file reaches a new device of the earlier release with the history. That release sends none itself, so the
// device that it links has the file from the nodes.
func TestFilesReachDevicesOfTwoReleases(t *testing.T) {
	testenv.Long(t)
	old, current := build(t, FourthRelease), build(t, "")
	l := newLab(t, current)
	_, words := l.createAlice(current)
	content := strings.Repeat("a photo ", 100_000)
	photo := filepath.Join(l.dir, "photo.txt")
	if err := os.WriteFile(photo, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	l.ok(current, "sessionctl", "-p", "first", "file", "put", photo)
	l.link(current, "first", old, "second", words)
	l.link(old, "second", current, "third", words)
	for profile, state := range map[string]string{"second": "downloaded", "third": "expires"} {
		if list := l.ok(current, "sessionctl", "-p", profile, "file", "list"); !strings.Contains(list, state) {
			t.Errorf("%s lists %s, want a file with %q", profile, list, state)
		}
		out := t.TempDir()
		l.ok(current, "sessionctl", "-p", profile, "file", "get", "photo.txt", "--out", out)
		if got, err := os.ReadFile(filepath.Join(out, "photo.txt")); err != nil || string(got) != content {
			t.Errorf("%s: got %d bytes, %v, want the file", profile, len(got), err)
		}
	}
}

// The earlier release records no limit for the device that it links, and that device asks for everything.
func TestHistoryLimitHoldsForDevicesOfAnEarlierRelease(t *testing.T) {
	testenv.Long(t)
	old, current := build(t, FourthRelease), build(t, "")
	l := newLab(t, current)
	created, words := l.createAlice(current)
	alice := regexp.MustCompile(`05[0-9a-f]{64}`).FindString(created)
	l.ok(current, "sessionctl", "-p", "first", "send", alice, "earlier")
	l.link(current, "first", old, "second", words, "--no-history")
	l.link(old, "second", old, "third", words)

	// Devices compare their conversations 15 s after a link, and again 45 s later.
	for end := time.Now().Add(75 * time.Second); time.Now().Before(end); time.Sleep(2 * time.Second) {
		l.ok(old, "sessionctl", "-p", "third", "sync", "pull")
		l.ok(current, "sessionctl", "-p", "first", "sync", "pull")
	}
	l.ok(current, "sessionctl", "-p", "first", "send", alice, "later")
	l.hasOnce(old, "third", []string{"later"})
	if log := l.ok(old, "sessionctl", "--json", "-p", "third", "log"); strings.Contains(log, `"earlier"`) {
		t.Errorf("the third device has a message from before the limit:\n%s", log)
	}
}
