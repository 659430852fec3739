package main

import (
	"cmp"
	"context"
	"errors"
	"net"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/daemon"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/retry"
)

// The process that holds a profile applies a command's timeout, unless it is stopped, as by Ctrl-Z. The system then still
// accepts connections for it, so its callers must notice.

// holderPoll is the time between two checks that the holder answers.
const holderPoll = time.Second

// watchHolder checks that the holder answers, so that no command is left in the socket to run later. It then keeps checking until stop,
// and closes conn if it does not. stop returns the error of that case, or else err.
func (a *app) watchHolder(ctx context.Context, conn net.Conn) (stop func(err error) error, err error) {
	if !a.holderAnswers(ctx) {
		return nil, a.silentHolder("nothing was done")
	}
	ctx, cancel := context.WithCancel(ctx)
	silent := make(chan error, 1)
	go func() {
		defer close(silent)
		for retry.Sleep(ctx, holderPoll) == nil {
			if !a.holderAnswers(ctx) {
				silent <- a.silentHolder("the command may still be done")
				_ = conn.Close()
				return
			}
		}
	}()
	return func(err error) error {
		cancel()
		if cause := <-silent; cause != nil && err != nil {
			return cause
		}
		return err
	}, nil
}

// holderAnswers reports false if the holder leaves a call unanswered for the command's timeout. Any answer counts, also an error.
func (a *app) holderAnswers(ctx context.Context) bool {
	conn, err := net.Dial("unix", a.Socket())
	if err != nil {
		return true // it has exited, which the command's own connection shows
	}
	defer conn.Close()
	within, cancel := context.WithTimeout(ctx, cmp.Or(a.Timeout, session.DefaultTimeout))
	defer cancel()
	_, err = daemon.Call(within, conn, "rpc.ping", nil)
	return ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded)
}

func (a *app) silentHolder(outcome string) error {
	return &cli.Error{What: "the process that holds profile " + a.Profile + " does not answer; " + outcome,
		Code: "NET-102", Exit: cli.ExitTimeout, List: []string{`If it was stopped with Ctrl-Z, continue it with "fg" or "bg", or end it.`}}
}
