package core

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/jobs"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
)

// Ask sends r, signed by key (nil: unsigned), to a replica not in besides for a second opinion, and returns
// which replica responded. It tries each once. The replica answers from its own state if r holds a Digest or Has. Errors:
// NotFound (there is no other replica), Unavailable (none responded), and those of the request.
func (c *Core) Ask(ctx context.Context, r *envelope.Request, key account.Signer,
	besides ...ident.NodeID) (resp *envelope.Response, by ident.NodeID, err error) {
	sign := signBy(r, key)
	if resp, err = c.Net.Ask(ctx, r.Mailbox, r.Encode(), Noting(sign, &by), besides...); err != nil {
		return nil, by, err
	}
	jobs.Answered(ctx)
	resp, err = check(r, resp)
	return resp, by, err
}

// askRetrying is Ask with RetryAsking, unless besides has several replicas: the last one of a swarm may be down for long.
func (c *Core) askRetrying(ctx context.Context, r *envelope.Request, key account.Signer,
	besides ...ident.NodeID) (resp *envelope.Response, by ident.NodeID, err error) {
	if len(besides) > 1 {
		return c.Ask(ctx, r, key, besides...)
	}
	err = RetryAsking(ctx, func(ctx context.Context) (err error) {
		resp, by, err = c.Ask(ctx, r, key, besides...)
		return err
	})
	return resp, by, err
}

// askRetryTime covers the moment in which new circuits fail because nodes restart or replace their onion keys, while the
// open circuit to the first replica still works.
const askRetryTime = 5 * time.Second

// RetryAsking repeats ask while it fails with Unavailable, for up to askRetryTime. It is for operations that cannot go on
// without a second opinion. Others must not use it, or each would wait while only one replica is reachable.
func RetryAsking(ctx context.Context, ask func(context.Context) error) error {
	deadline := time.Now().Add(askRetryTime)
	var delay time.Duration
	for {
		err := ask(ctx)
		if !errors.Is(err, fault.Unavailable) || !time.Now().Before(deadline) {
			return err
		}
		delay = retry.NextDelay(delay, err)
		retry.Sleep(ctx, min(delay, time.Until(deadline)))
		if ctx.Err() != nil {
			return err
		}
	}
}
