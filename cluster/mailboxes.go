package cluster

import (
	"context"

	"github.com/starling-swarm/starling/internal/envelope"
)

// Do executes one request on a mailbox that this node hosts. signed is an encoded envelope.Signed whose
// signature covers this node's ID and tag. The result is an encoded envelope.Response; if the whole request
// is rejected, it has a single result with the error. A write returns once a majority of the swarm has it on
// disk.
//
// Errors in the response: Invalid (format), Unauthenticated (signature, or a time more than 60 s off),
// Denied, Stale, NotFound, Limited, WrongSwarm (refresh the directory), Unavailable (no leader before ctx
// ended, or the outcome is unknown; retrying the same bytes is safe).
func (n *Node) Do(ctx context.Context, tag [32]byte, signed []byte) []byte {
	n.refusals.accepted()
	return n.swarms.Do(ctx, tag, signed)
}

// Subscribe calls handle with each envelope of a mailbox after the subscription's cursor, and then with each
// new one. Envelopes arrive in sequence order, without gaps or duplicates, across changes of leader. If
// handle blocks, it delays only this subscription. signed is as in Do, with an encoded envelope.Subscribe.
//
// Errors: ctx's, handle's, Stale (the mailbox's authority changed; the error has the head of the certificate
// log), Unavailable (the node is stopping, or has lost the swarm's leader for five seconds), and those of Do.
func (n *Node) Subscribe(ctx context.Context, tag [32]byte, signed []byte,
	handle func(envelope.Envelope) error) error {
	return n.swarms.Subscribe(ctx, tag, signed, handle)
}
