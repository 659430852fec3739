// Package hostile makes a node's storage end lie to clients, for tests. It alters responses and pushes on
// their way into the circuit, while the node behind it and all others stay honest. Clients must end in the
// same state as if that node had only been slow.
//
// Every node of an embedded cluster has a Liar (node.EmbeddedConfig.Storage), which is honest until Lie
// selects its node. Every returns a lie for each field of each message that a client reads. It finds them by
// reflection, so new fields are covered automatically.
//
// A Thief writes with the keys of a device that was removed from its account.
package hostile

import (
	"context"
	"sync"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/onionrouter"
)

// Lie says how a node lies. A nil function leaves what it is about as it is.
type Lie struct {
	Name string
	// Answer changes the answer to a request in place, or returns another. honest carries the request out; a
	// lie that does not call it keeps the request to itself.
	Answer func(r *envelope.Request, honest func() *envelope.Response) *envelope.Response
	// Push returns what is pushed in place of an envelope.
	Push func(envelope.Envelope) []envelope.Envelope

	// These restrict the lie to some requests and pushes; nil: it concerns all.
	concerns     func(*envelope.Request) bool
	concernsPush func(envelope.Envelope) bool
}

// Liar is the storage end of all nodes of a cluster, one of which may lie.
type Liar struct {
	mu    sync.Mutex
	node  ident.NodeID
	lie   Lie
	told  int
	first bool // the next node that has the chance becomes the one that lies
	all   bool // every node lies
}

// Lie makes one node lie from now on, and all others tell the truth. The zero NodeID is nobody.
func (l *Liar) Lie(node ident.NodeID, lie Lie) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.node, l.lie, l.told, l.first, l.all = node, lie, 0, false, false
}

// LieWhenAsked is Lie for the first node that gets a request or has a push that the lie concerns. So a client
// meets the lie whichever replica it picks.
func (l *Liar) LieWhenAsked(lie Lie) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.node, l.lie, l.told, l.first, l.all = ident.NodeID{}, lie, 0, true, false
}

// AllLie makes every node lie, to bring about a state that one node cannot.
func (l *Liar) AllLie(lie Lie) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lie, l.told, l.first, l.all = lie, 0, false, true
}

// Told returns how many lies were told since Lie was called.
func (l *Liar) Told() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.told
}

// tells returns the current lie and whether node tells it now, given that applies accepts it. It counts the lie.
func (l *Liar) tells(node ident.NodeID, applies func(Lie) bool) (Lie, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !applies(l.lie) || node != l.node && !l.first && !l.all {
		return Lie{}, false
	}
	l.node, l.first = node, false
	l.told++
	return l.lie, true
}

// Storage is the Storage of a node.EmbeddedConfig.
func (l *Liar) Storage(node ident.NodeID, inner onionrouter.Storage) onionrouter.Storage {
	return &end{l, node, inner}
}

// end is one node's storage end.
type end struct {
	liar  *Liar
	node  ident.NodeID
	inner onionrouter.Storage
}

// Do answers one request as the lie has it.
func (e *end) Do(ctx context.Context, tag [32]byte, signed []byte) []byte {
	s, err := envelope.DecodeSigned(signed)
	if err != nil {
		return e.inner.Do(ctx, tag, signed)
	}
	r, err := envelope.DecodeRequest(s.Bytes)
	if err != nil {
		return e.inner.Do(ctx, tag, signed)
	}
	lie, ok := e.liar.tells(e.node, func(l Lie) bool { return l.Answer != nil && (l.concerns == nil || l.concerns(r)) })
	if !ok {
		return e.inner.Do(ctx, tag, signed)
	}
	return lie.Answer(r, func() *envelope.Response {
		resp, err := envelope.DecodeResponse(e.inner.Do(ctx, tag, signed))
		if err != nil {
			panic(err) // an honest node's answer decodes
		}
		return resp
	}).Encode()
}

// Subscribe pushes what the lie leaves or makes.
func (e *end) Subscribe(ctx context.Context, tag [32]byte, signed []byte,
	send func(seq envelope.Seq, envelope []byte) error) error {
	return e.inner.Subscribe(ctx, tag, signed, func(seq envelope.Seq, b []byte) error {
		env, err := envelope.DecodeEnvelope(b)
		lie, ok := e.liar.tells(e.node, func(l Lie) bool {
			return err == nil && l.Push != nil && (l.concernsPush == nil || l.concernsPush(env))
		})
		if !ok {
			return send(seq, b)
		}
		for _, p := range lie.Push(env) {
			if err := send(p.Seq, p.Encode()); err != nil {
				return err
			}
		}
		return nil
	})
}
