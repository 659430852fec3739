package upgrade

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// release is the directory of the two commands of one commit.
type release string

// build compiles a commit, or the working tree for "".
func build(t *testing.T, commit string) release {
	t.Helper()
	bin, source := t.TempDir(), filepath.Join("..", "..")
	// With -trimpath the build cache serves a commit in any directory.
	script := `go build -trimpath -o "$1/" ./cmd/...`
	if commit != "" {
		script = `git archive "$2" | tar -x -C "$3" && cd "$3" && ` + script
	}
	cmd := exec.Command("bash", "-o", "pipefail", "-c", script, "build", bin, commit, t.TempDir())
	cmd.Dir = source
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build %q: %v\n%s", commit, err, out)
	}
	return release(bin)
}

// lab is five swarmd processes on loopback, and the profiles of their users.
type lab struct {
	*testing.T
	dir   string
	nodes [6]*testenv.Process // from 1
}

func newLab(t *testing.T, r release) *lab {
	l := &lab{T: t, dir: t.TempDir()}
	t.Cleanup(func() {
		for n := 1; n <= 5; n++ {
			l.stop(n, syscall.SIGKILL)
			if t.Failed() {
				log, _ := os.ReadFile(l.config(n) + ".log")
				t.Logf("node %d:\n%s", n, log[max(0, len(log)-4000):])
			}
		}
	})
	l.ok(r, "swarmd", "init", "--cluster", "lab", "--swarms", "2", "--out", l.dir, "--base-port",
		fmt.Sprint(testenv.Ports(t, 20)))
	l.startAll(r)
	return l
}

func (l *lab) config(n int) string {
	return filepath.Join(l.dir, fmt.Sprintf("node-%d", n), "swarmd.yaml")
}

func (l *lab) command(ctx context.Context, r release, command string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, filepath.Join(string(r), command), args...)
	cmd.Env = append(os.Environ(), "SESSIONCTL_HOME="+filepath.Join(l.dir, "home"),
		"SESSIONCTL_CLUSTER="+filepath.Join(l.dir, "cluster.json"))
	return cmd
}

// run returns the standard output, the standard error and the exit code of a command.
func (l *lab) run(r release, command string, args ...string) (stdout, stderr string, exit int) {
	cmd := l.command(l.Context(), r, command, args...)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil && !errors.As(err, new(*exec.ExitError)) {
		return "", err.Error(), -1
	}
	return out.String(), errs.String(), cmd.ProcessState.ExitCode()
}

func (l *lab) ok(r release, command string, args ...string) string {
	l.Helper()
	stdout, stderr, exit := l.run(r, command, args...)
	if exit != 0 {
		l.Fatalf("%s %q exits %d: %s", command, args, exit, stderr)
	}
	return stdout
}

// until polls until done reports true.
func (l *lab) until(what string, done func() bool) {
	l.Helper()
	for end := time.Now().Add(3 * time.Minute); !done(); time.Sleep(250 * time.Millisecond) {
		if time.Now().After(end) {
			l.Fatalf("gave up waiting until %s", what)
		}
	}
}

func (l *lab) start(r release, n int) {
	l.Helper()
	log, err := os.OpenFile(l.config(n)+".log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		l.Fatal(err)
	}
	defer log.Close()
	cmd := exec.Command(filepath.Join(string(r), "swarmd"), "run", "--config", l.config(n))
	cmd.Stderr = log
	l.nodes[n] = testenv.Start(l.T, cmd)
}

func (l *lab) ready(r release, n int) {
	l.Helper()
	l.until(fmt.Sprintf("node %d is ready", n), func() bool {
		l.nodes[n].MustRun(l.T)
		_, _, exit := l.run(r, "swarmd", "health", "--ready", "--config", l.config(n))
		return exit == 0
	})
}

func (l *lab) startAll(r release) {
	l.Helper()
	for n := 1; n <= 5; n++ {
		l.start(r, n)
	}
	for n := 1; n <= 5; n++ {
		l.ready(r, n)
	}
}

func (l *lab) stop(n int, signal syscall.Signal) {
	if l.nodes[n] != nil {
		_ = l.nodes[n].Stop(signal)
		l.nodes[n] = nil
	}
}

// pair makes two accounts that know each other by their profiles' names.
func (l *lab) pair(ra release, a string, rb release, b string) {
	l.Helper()
	id := func(r release, name string) string {
		var account struct {
			ID string `json:"account_id"`
		}
		if err := json.Unmarshal([]byte(l.ok(r, "sessionctl", "--json", "-p", name, "init", "--name", name)),
			&account); err != nil {
			l.Fatal(err)
		}
		return account.ID
	}
	idA, idB := id(ra, a), id(rb, b)
	l.ok(ra, "sessionctl", "-p", a, "contact", "add", idB, "--nick", b)
	l.ok(rb, "sessionctl", "-p", b, "contact", "add", idA, "--nick", a)
}

// hasOnce waits until a profile has all texts, and wants each of them once.
func (l *lab) hasOnce(r release, profile string, texts []string) {
	l.Helper()
	l.until(profile+" has all messages", func() bool {
		log := l.ok(r, "sessionctl", "--json", "-p", profile, "log", "-n", "100000")
		for _, text := range texts {
			if n := strings.Count(log, `"`+text+`"`); n > 1 {
				l.Fatalf("%s has %q %d times", profile, text, n)
			} else if n == 0 {
				return false
			}
		}
		return true
	})
}

// link adds the profile added to the account of the profile existing.
func (l *lab) link(re release, existing string, ra release, added, wordsFile string) {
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
	l.ok(re, "sessionctl", "--yes", "-p", existing, "device", "approve", list.Pending[0].Code)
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
