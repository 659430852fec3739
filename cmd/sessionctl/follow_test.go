package main

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestMessageChangesArePrintedAsLines(t *testing.T) {
	testenv.Extended(t)
	term := newShell(t)
	alice := term.do("-p", "alice", "init", "--name", "Alice")["account_id"].(string)
	term.do("-p", "bob", "init", "--name", "Bob")
	term.do("-p", "bob", "send", alice, "lunhc")
	term.do("-p", "alice", "receive")

	for i, verb := range [][]string{{"listen"}, {"log", "--follow"}} {
		ctx, stop := context.WithCancel(t.Context())
		reader, writer := io.Pipe()
		ended := make(chan int, 1)
		go func() {
			ended <- run(ctx, term.args(append([]string{"-p", "alice"}, verb...)), strings.NewReader(""),
				writer, io.Discard)
			writer.Close()
		}()
		type line struct {
			Kind, Change, By, Text string
			Deleted                bool
			Reactions              []struct{ Emoji string }
		}
		got, listed := make(chan line, 16), make(chan line, 16)
		go func() {
			for lines := bufio.NewScanner(reader); lines.Scan(); {
				var l line
				switch err := json.Unmarshal(lines.Bytes(), &l); {
				case err == nil && l.Kind == "message.changed":
					got <- l
				case err == nil:
					listed <- l
				}
			}
		}()
		if verb[0] == "log" {
			awaitFrom(t, "the list", listed, ended) // an edit that comes before it is in it
		}
		text := []string{"lunch", "lunch?"}[i]
		term.do("-p", "bob", "edit", "last", text)
		if l := awaitFrom(t, "the edit", got, ended); l.Change != "edit" || l.Text != text || l.By == "" {
			t.Errorf("%s: got %+v, want the edit", verb, l)
		}
		term.do("-p", "bob", "react", "last", []string{"👍", "🎉"}[i])
		if l := awaitFrom(t, "the reaction", got, ended); l.Change != "reaction" || len(l.Reactions) != i+1 ||
			l.By == "" {
			t.Errorf("%s: got %+v, want %d reactions", verb, l, i+1)
		}
		if i == 1 {
			term.do("-p", "bob", "delete", "last", "--for-everyone")
			if l := awaitFrom(t, "the deletion", got, ended); l.Change != "deletion" || !l.Deleted || l.Text != "" {
				t.Errorf("%s: got %+v, want the deletion", verb, l)
			}
		}
		stop()
		if code := await(t, "the end", ended); code != 0 {
			t.Errorf("%s after Ctrl-C: got exit code %d, want 0", verb, code)
		}
	}
}
