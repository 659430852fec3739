package cluster

import (
	"context"

	"github.com/starling-swarm/starling/internal/envelope"
)

// Do carries out one request on a mailbox that this node hosts. signed is an encoded envelope.Signed whose
// signature covers this node's ID and tag; the answer is an encoded envelope.Response, in which a refusal of
// the whole request is one result with an error. A write is answered once a majority of the swarm has it on
// disk.
//
// Errors in the response: Invalid (format), Unauthenticated (signature, or time more than 60 s off), Denied,
// Stale, NotFound, Limited, WrongSwarm (refresh the directory), Unavailable (no leader before ctx ended, or
// the outcome is unknown; retrying the same bytes is safe).
func (n *Node) Do(ctx context.Context, tag [32]byte, signed []byte) []byte {
	return n.swarms.Do(ctx, tag, signed)
}

// Subscribe follows a mailbox: it gives handle what came after the subscription's cursor and then every
// envelope as it is stored, in order of sequence numbers, without a gap or a duplicate, across changes of the
// swarm's leader. handle may block; that holds back this subscription alone. signed is as in Do, with an
// encoded envelope.Subscribe.
//
// It returns when ctx ends (ctx's error), when handle fails (its error), or with a *fault.Error: Stale with
// the certificate log's head when the mailbox's authority changed, Unavailable when the node stops, and the
// refusals of Do.
func (n *Node) Subscribe(ctx context.Context, tag [32]byte, signed []byte,
	handle func(envelope.Envelope) error) error {
	return n.swarms.Subscribe(ctx, tag, signed, handle)
}
