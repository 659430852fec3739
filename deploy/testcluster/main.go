// Testcluster runs the cluster of deploy/compose/docker-compose.yml, injects faults into it, and runs the multi-device
// scenarios on it. docs/host/test-cluster.md describes the commands.
//
//	go run ./deploy/testcluster up
//	go run ./deploy/testcluster cut node-3
//	go run ./deploy/testcluster heal
//	go run ./deploy/testcluster down
//
// It compiles with this machine's Go and build cache, so it needs no registry. Like Compose, it takes the project's
// name from COMPOSE_PROJECT_NAME, and the directory for the clients' files from STARLING_OUT. The cluster's size,
// ports and faults are read from its volumes and containers, so they stay true when somebody uses Docker directly.
//
// It runs swarmd and sessionctl instead of importing their packages, so that it compiles in seconds.
package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/starling-swarm/starling/internal/node/webapp"
)

// Exit codes.
const (
	exitFailed      = 1
	exitUsage       = 2
	exitInterrupted = 130
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	// An interrupted test heals the cluster, also if Ctrl-C has ended a program that reads its output.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	cobra.EnableCommandSorting = false
	c, err := locate(ctx)
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(exitFailed)
	}
	os.Exit(c.run(ctx, os.Args[1:]))
}

// locate returns the cluster of the checkout that contains the working directory.
func locate(ctx context.Context) (*cluster, error) {
	root, err := webapp.Source(ctx)
	if err != nil {
		return nil, err
	}
	c := &cluster{
		root:     root,
		project:  cmp.Or(os.Getenv("COMPOSE_PROJECT_NAME"), "compose"), // Compose's default, the file's directory
		out:      cmp.Or(os.Getenv("STARLING_OUT"), "out"),
		stdin:    os.Stdin,
		terminal: term.IsTerminal(int(os.Stdin.Fd())) && term.IsTerminal(int(os.Stdout.Fd())),
		stdout:   os.Stdout,
		stderr:   os.Stderr,
		execute:  execute,
		buildWeb: webapp.Build,
	}
	if !filepath.IsAbs(c.out) {
		c.out = c.composePath(c.out)
	}
	c.workDir, err = os.Getwd()
	return c, err
}

// A command is one run of another program.
type command struct {
	args  []string
	env   []string // added to this program's environment
	stdin io.Reader

	stdout, stderr io.Writer // if set, they get the output as it is written
	// grace delays the interrupt when the context ends. Ctrl-C has usually reached the program already, and a second
	// one keeps sessionctl from reporting.
	grace time.Duration
}

// execute runs a command and returns its standard output, also after a failure. An error includes all of its output.
func execute(ctx context.Context, c command) (string, error) {
	var stdout, stderr strings.Builder
	cmd := exec.CommandContext(ctx, c.args[0], c.args[1:]...)
	cmd.Env = append(os.Environ(), c.env...)
	cmd.Stdin = c.stdin
	cmd.Stdout = cmp.Or[io.Writer](c.stdout, &stdout)
	cmd.Stderr = cmp.Or[io.Writer](c.stderr, &stderr)
	// An interrupt lets the program end its own children. It is killed after the delay.
	cmd.Cancel = func() error {
		time.AfterFunc(c.grace, func() { _ = cmd.Process.Signal(os.Interrupt) }) // it may have exited
		return nil
	}
	cmd.WaitDelay = c.grace + 5*time.Second
	err := cmd.Run()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", filepath.Base(c.args[0]), err, strings.TrimSpace(stdout.String()+stderr.String()))
	}
	return strings.TrimSpace(stdout.String()), err
}
