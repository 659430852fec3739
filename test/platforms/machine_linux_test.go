package platforms

import (
	"bytes"
	"context"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

var emulate = flag.Bool("emulate", false, "run the programs for Windows under Wine, and those for ARM under qemu")

const (
	module = "github.com/starling-swarm/starling/"
	// patience bounds every command and every wait.
	patience = 3 * time.Minute
)

// isolated reports whether the test is to run in this process; see testenv.InNamespace.
func isolated(t *testing.T) bool {
	t.Helper()
	if !*emulate {
		t.Skip("needs emulators: run .ci/long cross")
	}
	return testenv.InNamespace(t)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// goTool runs the go command for a target such as linux/arm.
func goTool(t *testing.T, target string, args ...string) {
	t.Helper()
	system, arch, _ := strings.Cut(target, "/")
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS="+system, "GOARCH="+arch)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("go %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

// A program is the start of a command line, with its environment.
type program struct {
	words []string
	env   []string
}

// built builds a command for Linux, and returns it behind the emulator, if there is one.
func built(t *testing.T, arch, name string, emulator ...string) program {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	goTool(t, "linux/"+arch, "build", "-trimpath", "-o", path, module+"cmd/"+name)
	return program{words: append(emulator, path), env: []string{"HOME=" + t.TempDir()}}
}

func (p program) with(args ...string) program {
	return program{words: slices.Concat(p.words, args), env: p.env}
}

func (p program) command(ctx context.Context, args []string) *exec.Cmd {
	words := slices.Concat(p.words, args)
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "LANG=C.UTF-8"}, p.env...)
	return cmd
}

// try returns the output of a command. It goes through a file, which a process that stays behind can keep open.
func (p program) try(t *testing.T, args ...string) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	out, err := os.CreateTemp("", "output")
	must(t, err)
	defer os.Remove(out.Name())
	defer out.Close()
	cmd := p.command(ctx, args)
	cmd.Stdout, cmd.Stderr = out, out
	exit := cmd.Run()
	text, err := os.ReadFile(out.Name())
	must(t, err)
	return string(text), exit
}

// run returns the output of a command that must succeed.
func (p program) run(t *testing.T, args ...string) string {
	t.Helper()
	out, err := p.try(t, args...)
	if err != nil {
		t.Fatalf("%q: %v\n%s", slices.Concat(p.words, args), err, out)
	}
	return out
}

// start runs a command until it is stopped or the test ends.
func (p program) start(t *testing.T, args ...string) *testenv.Process {
	t.Helper()
	cmd := p.command(t.Context(), args)
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &out, &out, time.Second
	running := testenv.Start(t, cmd)
	t.Cleanup(func() {
		_ = running.Wait() // the end of the test's context has killed it
		if t.Failed() {
			t.Logf("%q:\n%s", args, &out)
		}
	})
	return running
}

// until repeats a command until it succeeds and its output has the text. It fails once server, if not nil, has
// exited.
func (p program) until(t *testing.T, server *testenv.Process, text string, args ...string) {
	t.Helper()
	await(t, strings.Join(args, " "), func() bool {
		if server != nil {
			server.MustRun(t)
		}
		out, err := p.try(t, args...)
		return err == nil && strings.Contains(out, text)
	})
}

func await(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for began := time.Now(); !ok(); time.Sleep(250 * time.Millisecond) {
		if time.Since(began) > patience {
			t.Fatalf("waited %s for %s", patience, what)
		}
	}
}

var accountID = regexp.MustCompile(`\b05[0-9a-f]{64}\b`)

// signUp creates the account of a sessionctl, and returns its ID.
func (p program) signUp(t *testing.T, args ...string) string {
	t.Helper()
	return accountID.FindString(p.run(t, append([]string{"--json", "init"}, args...)...))
}

// receives waits for a message that matches a pattern.
func (p program) receives(t *testing.T, pattern string) {
	t.Helper()
	p.run(t, "receive", "--strangers", "--expect", pattern, "--timeout", "2m")
}
