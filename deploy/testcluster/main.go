// Testcluster starts and removes the five nodes of deploy/compose/docker-compose.yml.
//
//	go run ./deploy/testcluster up [--web]
//	go run ./deploy/testcluster down
//
// It compiles with this machine's Go and build cache, so it needs no registry. Like Compose, it takes the project's
// name from COMPOSE_PROJECT_NAME, and the directory for the clients' files from STARLING_OUT.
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

	"github.com/starling-swarm/starling/internal/node/webapp"
)

const usage = `Usage: go run ./deploy/testcluster COMMAND

  up         build and start five nodes in containers; an existing cluster keeps its data
  up --web   the same, with the web app
  down       remove the cluster, its data and its profiles
`

// Exit codes.
const (
	exitFailed      = 1
	exitUsage       = 2
	exitInterrupted = 130
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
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

// run executes a command line and returns the exit code.
func (c *cluster) run(ctx context.Context, args []string) int {
	var err error
	switch strings.Join(args, " ") {
	case "up":
		err = c.up(ctx, false)
	case "up --web", "--web up":
		err = c.up(ctx, true)
	case "down":
		err = c.down(ctx)
	case "help", "-h", "--help", "up -h", "up --help", "down -h", "down --help":
		fmt.Fprint(c.stdout, usage)
	default:
		fmt.Fprint(c.stderr, usage)
		return exitUsage
	}
	if err == nil {
		return 0
	}
	if ctx.Err() != nil {
		fmt.Fprintf(c.stderr, "Interrupted. Repeat the command to continue, or remove the cluster: %s down\n", c.self())
		return exitInterrupted
	}
	fmt.Fprintln(c.stderr, "error:", err)
	return exitFailed
}

// A command is one run of another program.
type command struct {
	args  []string
	env   []string // added to this program's environment
	stdin io.Reader
}

// execute runs a command and returns its standard output. An error includes all of its output.
func execute(ctx context.Context, c command) (string, error) {
	var stdout, stderr strings.Builder
	cmd := exec.CommandContext(ctx, c.args[0], c.args[1:]...)
	cmd.Env = append(os.Environ(), c.env...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = c.stdin, &stdout, &stderr
	// An interrupt lets the program end its own children. It is killed after the delay.
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = 5 * time.Second
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("%s: %w\n%s", c.args[0], err, strings.TrimSpace(stdout.String()+stderr.String()))
	}
	return strings.TrimSpace(stdout.String()), nil
}
