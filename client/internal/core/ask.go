package core

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
)

// askRetryTime is how long Ask retries. New circuits fail for a moment when nodes restart or replace their onion keys,
// while the open circuit to the first replica still works.
const askRetryTime = 5 * time.Second

// Ask sends r, signed by key (nil: unsigned), to a replica not in besides for a second opinion, and returns
// which replica responded. The replica answers from its own state if r holds a Digest or Has. If none responds, Ask retries
// for askRetryTime, unless besides has several replicas: the last one of a swarm may be down for long. Errors:
// NotFound (there is no other replica), Unavailable (none responded), and those of the request.
func (c *Core) Ask(ctx context.Context, r *envelope.Request, key account.Signer,
	besides ...ident.NodeID) (*envelope.Response, ident.NodeID, error) {
	deadline := time.Now().Add(askRetryTime)
	var delay time.Duration
	for {
		resp, by, err := c.AskOnce(ctx, r, key, besides...)
		if !errors.Is(err, fault.Unavailable) || len(besides) > 1 || !time.Now().Before(deadline) {
			return resp, by, err
		}
		delay = retry.NextDelay(delay, err)
		retry.Sleep(ctx, min(delay, time.Until(deadline)))
		if ctx.Err() != nil {
			return resp, by, err
		}
	}
}

// AskOnce is like Ask but tries each replica once. It is for callers that have a fallback or their own retries.
func (c *Core) AskOnce(ctx context.Context, r *envelope.Request, key account.Signer,
	besides ...ident.NodeID) (resp *envelope.Response, by ident.NodeID, err error) {
	sign := signBy(r, key)
	if resp, err = c.Net.Ask(ctx, r.Mailbox, r.Encode(), Noting(sign, &by), besides...); err != nil {
		return nil, by, err
	}
	resp, err = check(r, resp)
	return resp, by, err
}
