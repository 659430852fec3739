package main

import (
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/zalando/go-keyring"
)

// mockKeyring empties the keyring, which the whole process shares, and keeps other tests from it.
func mockKeyring(t *testing.T) {
	keyringInUse.Lock()
	t.Cleanup(keyringInUse.Unlock)
	keyring.MockInit()
}

var keyringInUse sync.Mutex

// TestPasswordInTheKeyring: nobody types it, and without the keyring nothing opens.
func TestPasswordInTheKeyring(t *testing.T) {
	term := newShell(t)
	mockKeyring(t)
	term.do("-p", "kim", "init", "--name", "Kim")
	term.do("-p", "kim", "password", "set", "--keyring")
	if code, _, errs := term.try("-p", "kim", "log"); code != 0 {
		t.Errorf("log: exit code %d, %s", code, errs)
	}
	keyring.MockInit() // an empty one
	if code, _, errs := term.try("-p", "kim", "log"); code != 4 {
		t.Errorf("log without the keyring: got exit code %d, %s, want 4", code, errs)
	}
}

func secretFile(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "secret.txt")
	if err := os.WriteFile(path, []byte(text+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func (term *shell) wantOpens(what string, want bool, args ...string) {
	term.t.Helper()
	if code, _, errs := term.try(append(args, "contact", "list")...); (code == 0) != want {
		term.t.Errorf("%s: got exit code %d, %s; want it to open: %v", what, code, errs, want)
	}
}

func TestPhraseOpensOnlyAProfileOfTheKeyring(t *testing.T) {
	term := newShell(t)
	mockKeyring(t)
	phrase := secretFile(t, term.do("-p", "kim", "init", "--name", "Kim")["recovery_phrase"].(string))
	withPhrase := []string{"-p", "kim", "--password-file", phrase}
	term.do("-p", "kim", "password", "set", "--keyring")

	// Release 0.7 did not write this file.
	if err := os.Remove(filepath.Join(term.home, "profiles", "kim", "key.rescue")); err != nil {
		t.Fatal(err)
	}
	term.wantOpens("with the keyring", true, "-p", "kim")
	keyring.MockInit()
	term.wantOpens("with the phrase", true, withPhrase...)
	term.do(append(withPhrase, "password", "set", "--keyring")...)
	term.wantOpens("with the new keyring", true, "-p", "kim")

	term.do("-p", "kim", "password", "set", "--new-file", secretFile(t, "typed"))
	term.wantOpens("with the phrase in place of a typed password", false, withPhrase...)
}

func TestImportKeepsThePassword(t *testing.T) {
	term := newShell(t)
	mockKeyring(t)
	typed, passphrase, other := secretFile(t, "typed"), secretFile(t, "passphrase"), secretFile(t, "other")
	term.do("-p", "kim", "init", "--name", "Kim")
	move := func(to string, from []string, flags ...string) {
		file := filepath.Join(t.TempDir(), "kim.age")
		term.do(append(from, "-p", "kim", "profile", "export", file, "--passphrase-file", passphrase)...)
		term.do(append(flags, "-p", to, "profile", "import", file, "--passphrase-file", passphrase)...)
		term.wantOpens(to+" without a password", false, "-p", to)
	}
	term.do("-p", "kim", "password", "set", "--keyring")
	move("elsewhere", nil)
	term.wantOpens("with the passphrase", true, "-p", "elsewhere", "--password-file", passphrase)

	term.do("-p", "kim", "password", "set", "--new-file", typed)
	move("same", []string{"--password-file", typed})
	term.wantOpens("with the original's password", true, "-p", "same", "--password-file", typed)
	move("changed", []string{"--password-file", typed}, "--password-file", other)
	term.wantOpens("with the new password", true, "-p", "changed", "--password-file", other)
}
