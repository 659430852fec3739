// Package habit runs a client for as short a time as people do who never leave it running: for one command of
// sessionctl, or for a glance at the app.
package habit

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/client"
)

// A Use is a way to run a client once.
type Use int

const (
	// Send is the command that sends a message. It follows no group without need.
	Send Use = iota
	// Read is a command that shows what has arrived.
	Read
	// Change is any other command.
	Change
	// Glance opens the app for GlanceTime, and closes it without waiting for anything.
	Glance
)

// GlanceTime is how long a Glance lasts, unless its operation takes longer.
const GlanceTime = 3 * time.Second

// The limits of a command's waits, as in cmd/internal/app/session.
const (
	timeout   = 30 * time.Second
	maxLinger = 6 * time.Second
	maxUpkeep = time.Minute
)

// ErrRunFailed marks an error of client.Client.Run.
var ErrRunFailed = errors.New("the client has stopped by itself")

// Run runs an open client for one use, and returns once that has stopped. The caller then closes it. operation may be nil.
// Errors: that of operation, and those that a command would report.
func (u Use) Run(ctx context.Context, c *client.Client, operation func() error) error {
	if operation == nil {
		operation = func() error { return nil }
	}
	if u == Send {
		c.DeferGroups()
	}
	ctx, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- c.Run(ctx) }()

	var err error
	if u == Glance {
		err = glance(ctx, operation)
	} else {
		err = u.command(ctx, c, operation)
		maintain(ctx, c)
	}
	stop()
	if failure := <-ended; failure != nil {
		return errors.Join(ErrRunFailed, failure, err)
	}
	return err
}

func glance(ctx context.Context, operation func() error) error {
	over := time.After(GlanceTime)
	err := operation()
	select {
	case <-over:
	case <-ctx.Done():
	}
	return err
}

func (u Use) command(ctx context.Context, c *client.Client, operation func() error) error {
	if u == Read {
		if err := within(ctx, timeout, c.SyncToHeads); err != nil {
			return err
		}
	}
	if err := operation(); err != nil {
		return err
	}
	if u != Read {
		if err := within(ctx, timeout, c.FlushChanges); err != nil {
			return err
		}
	}
	_ = within(ctx, maxLinger, c.Idle) // the next command does the rest
	return nil
}

// maintain ends a command that has connected, whether or not it has succeeded.
func maintain(ctx context.Context, c *client.Client) {
	if within(ctx, 0, c.WaitOnline) != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, maxUpkeep)
	defer cancel()
	c.Maintain(ctx)
}

func within(ctx context.Context, limit time.Duration, wait func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return wait(ctx)
}
