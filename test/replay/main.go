package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
)

// A command prints its results to out. It returns errTestsFailed if those include a failure.
type command func(ctx context.Context, opts options, b *builder, out io.Writer) error

var commands = map[string]command{"search": search, "check": check, "play": play, "explain": explain}

var errTestsFailed = errors.New("tests failed")

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := runCommand(ctx, os.Args[1:])
	stop()
	if errors.Is(err, errTestsFailed) {
		os.Exit(1)
	}
	if err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "replay:", err)
		os.Exit(2)
	}
}

func runCommand(ctx context.Context, args []string) error {
	if len(args) == 0 || commands[args[0]] == nil {
		return errors.New("want search, check, play or explain: see go doc ./test/replay")
	}
	opts, err := parseOptions(args[0], args[1:])
	if err != nil {
		return err
	}
	dir := opts.dir
	if dir == "" {
		dir, err = os.MkdirTemp("", "replay")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
	}
	b, err := newBuilder(ctx, dir)
	if err != nil {
		return err
	}
	return commands[args[0]](ctx, opts, b, os.Stdout)
}
