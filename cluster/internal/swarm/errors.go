package swarm

import (
	"context"
	"errors"
	"fmt"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// refusal returns the response to a rejected request.
func (svc *Service) refusal(err error) *envelope.Response {
	resp := envelope.Refuse(svc.PublicError("do", err))
	resp.Clock = unixms.Of(svc.now())
	return resp
}

// PublicError returns the classified error in err, for sending to others. The text of an unclassified error
// is only logged.
func (svc *Service) PublicError(method string, err error) *fault.Error {
	if e := AsFault(err); e != nil {
		return e
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return fault.New(fault.Unavailable, "", "gave up waiting")
	}
	svc.cfg.Logger.Error("call failed with an unclassified error", "method", method, "err", err)
	return fault.New(fault.Internal, "", "internal error")
}

// AsFault returns the classified error in err's chain, or nil. It copies the causes into Detail, the only
// text that is sent on the wire.
func AsFault(err error) *fault.Error {
	var e *fault.Error
	if !errors.As(err, &e) {
		return nil
	}
	if e.Detail == "" {
		c := *e
		switch {
		case errors.Is(err, consensus.ErrNotLeader):
			c.Detail = consensus.ErrNotLeader.Error()
		case errors.Is(err, consensus.ErrOutcomeUnknown):
			c.Detail = consensus.ErrOutcomeUnknown.Error()
		case errors.Is(err, consensus.ErrClosed):
			c.Detail = "this node is stopping"
		case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
			c.Detail = "gave up waiting"
		}
		return &c
	}
	return e
}

// errElsewhere is returned by a swarm that does not own a slot. Nothing was done, so the node that received
// the request retries according to the directory, which may not have reached all nodes yet.
func errElsewhere(slot ident.Slot) error {
	return &fault.Error{Kind: fault.Unavailable, Op: "handle request", Cause: consensus.ErrNotLeader,
		Detail: fmt.Sprintf("slot %d is moving to another swarm", slot)}
}

// errRebuilt is returned by a replica whose state is damaged or incomplete.
func errRebuilt(id ident.SwarmID) error {
	return fault.New(fault.Unavailable, "handle request", "this node's replica of swarm %s is being rebuilt",
		id)
}
