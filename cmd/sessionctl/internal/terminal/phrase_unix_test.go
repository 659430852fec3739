//go:build unix

package terminal

import (
	"io"
	"strings"
	"testing"

	"github.com/creack/pty"
)

func TestPromptTakesAllOfAPastedFile(t *testing.T) {
	keyboard, tty, err := pty.Open()
	if err != nil {
		t.Skipf("no terminal: %v", err)
	}
	defer keyboard.Close()
	defer tty.Close()
	words := strings.Repeat("abandon ", 23) + "art"
	if _, err := io.WriteString(keyboard, "Phrase of Alice\n\nKeep it.\n\n"+words+"\n\nOn a new phone\n\nlink\n"); err != nil {
		t.Fatal(err)
	}
	term := new(Terminal)
	term.In, term.Err = tty, io.Discard
	if got, err := term.ReadPhrase(""); err != nil || got != words {
		t.Errorf("got %q, %v, want %q", got, err, words)
	}
	if pending, _ := inputPending(tty); pending {
		t.Error("the rest of the file is left for the shell")
	}
}
