//go:build unix

package main

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/testuser"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

var killMessages = flag.Int("messages", 60, "messages of TestBotSurvivesKills")

// process is a command in a process of its own.
func (term *shell) process(args ...string) *testenv.Process {
	cmd := exec.Command("sessionctl", term.args(args)...)
	cmd.Stderr = os.Stderr
	p := testenv.Start(term.t, cmd)
	term.t.Cleanup(func() { _ = p.Stop(os.Kill) })
	return p
}

// handled returns the texts that the bot's command was given, by conversation.
func handled(t *testing.T, file string) (n int, by map[string][]string) {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	by = map[string][]string{}
	for line := range bytes.Lines(b) {
		var m struct{ Conversation, Text string }
		if err := json.Unmarshal(line, &m); err != nil {
			t.Errorf("the command logged %q, want one event on each line: %v", line, err)
			continue
		}
		by[m.Conversation] = append(by[m.Conversation], m.Text)
		n++
	}
	return n, by
}

// TestBotSurvivesKills kills a daemon and its bot at random while five people write: each message is handled,
// in the order of its conversation, and answered once. For ten thousand: -run BotSurvives -messages 10000
// -timeout 1h.
func TestBotSurvivesKills(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	term := newShell(t)
	cluster, err := (&session.Session{Home: ""}).LoadCluster(t.Context(), term.file)
	if err != nil {
		t.Fatal(err)
	}
	id, err := ident.ParseAccountID(term.do("-p", "bot", "init", "--name", "Bot")["account_id"].(string))
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "handled")
	commands := [][]string{
		{"-p", "bot", "daemon", "run"},
		{"-p", "bot", "bot", "run", "--strangers", "--exec", "tee -a " + file + " | cut -c 1-20"},
	}
	processes := []*testenv.Process{term.process(commands[0]...)}
	term.awaitProfile(processes[0], "bot")
	processes = append(processes, term.process(commands[1]...))
	term.awaitConsumer(processes[1], "bot")

	const people = 5
	each := *killMessages / people
	users := make([]*testuser.User, people)
	for i := range users {
		name := fmt.Sprint("user", i)
		users[i], _, err = testuser.New(t.Context(), name, name, client.Config{Dir: t.TempDir(), Cluster: cluster})
		if err != nil {
			t.Fatal(err)
		}
		defer users[i].Leave()
	}
	for n := range each {
		for _, u := range users {
			if _, err := u.Send(t.Context(), id, client.Outgoing{Text: fmt.Sprint(n)}); err != nil {
				t.Fatal(err)
			}
		}
	}

	answers, after := make([]map[ident.MessageID]int, people), make([]int64, people)
	for i := range answers {
		answers[i] = map[ident.MessageID]int{}
	}
	kills, next, got := 0, 0, 0
	random := testenv.Rand(t)
	for deadline := time.Now().Add(patience * time.Duration(1+*killMessages/100)); got < people*each; {
		if got >= next {
			i := random.IntN(len(processes))
			_ = processes[i].Stop(os.Kill)
			processes[i] = term.process(commands[i]...)
			kills, next = kills+1, got+1+random.IntN(1+min(*killMessages/5, 200))
		}
		got = 0
		for i, u := range users {
			news, err := u.Messages(t.Context(), client.Filter{Conversation: id.String(), After: after[i]})
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range news {
				after[i] = max(after[i], m.Seq)
				if !m.Mine && m.ReplyTo != nil {
					answers[i][*m.ReplyTo]++
				}
			}
			got += len(answers[i])
		}
		if time.Now().After(deadline) {
			t.Fatalf("%d of %d messages are answered, after %d kills", got, people*each, kills)
		}
		time.Sleep(50 * time.Millisecond)
	}

	n, by := handled(t, file)
	t.Logf("%d messages, handled %d times, %d kills", people*each, n, kills)
	for i, u := range users {
		texts := by[u.Account().ID.String()]
		first := 0 // how many have been handled, in order
		for at, text := range texts {
			var k int
			if _, err := fmt.Sscan(text, &k); err != nil || k > first {
				t.Fatalf("%s: got %q at index %d, want %d, which is at index %d", u.Name, text, at, first,
					slices.Index(texts, fmt.Sprint(first)))
			}
			first = max(first, k+1)
		}
		if first != each {
			t.Errorf("%s: got %d messages handled, want %d", u.Name, first, each)
		}
		for m, times := range answers[i] {
			if times != 1 {
				t.Errorf("%s: message %s was answered %d times", u.Name, m, times)
			}
		}
	}
}
