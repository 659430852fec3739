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

// refusal is the response to a request that was not carried out.
func (svc *Service) refusal(err error) *envelope.Response {
	resp := envelope.Refuse(svc.PublicError("do", err))
	resp.Clock = unixms.Of(svc.now())
	return resp
}

// PublicError is what others are told of err: its classified error. The text of an unclassified one stays in this
// node's log.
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

// AsFault returns the classified error in err's chain with its causes spelled out in Detail, because Detail
// is all that travels; nil if there is none.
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

// errElsewhere is the answer of a swarm that does not have a slot, or not yet. It says that nothing was done,
// so whoever took the request in tries again, and goes by the directory, which may not have reached all.
func errElsewhere(slot ident.Slot) error {
	return &fault.Error{Kind: fault.Unavailable, Op: "handle request", Cause: consensus.ErrNotLeader,
		Detail: fmt.Sprintf("slot %d is on its way from one swarm to another", slot)}
}

// errRebuilt is the answer of a replica whose own state is damaged or not complete.
func errRebuilt(id ident.SwarmID) error {
	return fault.New(fault.Unavailable, "handle request", "this node's replica of swarm %s is being rebuilt", id)
}
