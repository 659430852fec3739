package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"time"
)

const (
	allUpsets = -1

	// gcPercent is that of package testenv.
	gcPercent = 300

	// killDelay is the time in which a hung test may print its goroutines and exit.
	killDelay = 30 * time.Second
)

// A run is one test with one seed.
type run struct {
	test      test
	seed      uint64
	maxUpsets int

	// These do not change the trace.
	timeout    time.Duration
	gcPercent  int
	printSteps bool
	live       io.Writer // if set, it gets verbose output while the test runs
}

func newRun(t test, seed uint64, timeout time.Duration) run {
	return run{test: t, seed: seed, maxUpsets: allUpsets, timeout: timeout, gcPercent: gcPercent}
}

// commandLine returns the shell command that gives the run to "play" or "explain".
func (r run) commandLine(command string) string {
	line := fmt.Sprintf("go run ./test/replay %s -seed %d", command, r.seed)
	if r.maxUpsets != allUpsets {
		line += fmt.Sprint(" -upsets ", r.maxUpsets)
	}
	return line + " " + r.test.String()
}

// execute plays the run in a new process. A test that fails is not an error.
func (r run) execute(ctx context.Context) (result, error) {
	tempDir, err := makeTempDir()
	if err != nil {
		return result{}, err
	}
	defer os.RemoveAll(tempDir)

	limited, cancel := context.WithTimeout(ctx, r.timeout+killDelay)
	defer cancel()
	cmd := exec.CommandContext(limited, r.test.program.path,
		"-test.run="+exactPattern(r.test.name), "-test.timeout="+r.timeout.String())
	cmd.Dir = r.test.program.pkg
	cmd.Env = r.environment(tempDir)
	var output bytes.Buffer
	cmd.Stdout = &output
	if r.live != nil {
		cmd.Args = append(cmd.Args, "-test.v")
		cmd.Stdout = io.MultiWriter(&output, r.live)
	}
	cmd.Stderr = cmd.Stdout

	start := time.Now()
	err = cmd.Run()
	if ctx.Err() != nil {
		return result{}, ctx.Err()
	}
	if _, exited := errors.AsType[*exec.ExitError](err); err != nil && !exited {
		return result{}, fmt.Errorf("run %s: %w", r.test, err)
	}
	res := parseResult(output.String(), err == nil)
	res.duration = time.Since(start)
	if limited.Err() != nil {
		res.verdict = hung
	}
	return res, nil
}

// environment inherits nothing that could change the run, so that its command line is enough to repeat it.
func (r run) environment(tempDir string) []string {
	env := []string{
		"TMPDIR=" + tempDir,
		"HOME=" + tempDir,
		"TZ=UTC",
		fmt.Sprint("GOGC=", r.gcPercent),
		fmt.Sprint("STARLING_SEED=", r.seed),
		fmt.Sprint("REPLAY_SEED=", r.seed),
	}
	env = append(env, r.upsetEnvironment()...)
	if r.test.program.pkg == modelPackage {
		env = append(env, modelEnvironment(r.seed)...)
	}
	if r.maxUpsets != allUpsets {
		env = append(env, fmt.Sprint("REPLAY_UPSETS=", r.maxUpsets))
	}
	if r.printSteps {
		env = append(env, "REPLAY_STEPS=1")
	}
	return env
}

// makeTempDir gives a run its own directory, because the seed fixes the names of temporary files too. Memory saves the time
// that tests spend on fsync.
func makeTempDir() (string, error) {
	return os.MkdirTemp(cmp.Or(os.Getenv("TMPDIR"), "/dev/shm"), "replay")
}

// exactPattern returns the value of -test.run that selects only the named test or subtest.
func exactPattern(name string) string {
	var levels []string
	for level := range strings.SplitSeq(name, "/") {
		levels = append(levels, "^"+regexp.QuoteMeta(level)+"$")
	}
	return strings.Join(levels, "/")
}
