//go:build !js

package callrelay

import (
	"context"
	"crypto/rand"
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/calling/callwire"
	"github.com/starling-swarm/starling/internal/directory"
)

// A trunk is the link to another relay. Each of the two opens a line of its own for what it sends. Relay.mu
// guards it.
type trunk struct {
	keys *callwire.Trunk
	node *directory.Node
	in   *directory.Directory // the version that listed node

	line *line // nil while there is nothing to send
	stop context.CancelFunc
	used time.Time
}

func (t *trunk) seal(f callwire.Frame) []byte {
	var nonce callwire.TrunkNonce
	rand.Read(nonce[:])
	return t.keys.Seal(nonce, f)
}

// newLine returns a line to the other relay that calls onAnswer for each answer to its greeting. The answer
// must repeat a nonce, so a node cannot direct a trunk at an address where it does not receive.
func (t *trunk) newLine(d Dialer, onAnswer func()) *line {
	hello := callwire.Frame{Op: callwire.OpHello}
	rand.Read(hello.Nonce[:])
	return newLine(d, t.node, func() []byte { return t.seal(hello) }, func(b []byte) bool {
		answer, ok := t.keys.Open(b)
		if ok = ok && answer.Op == callwire.OpReady && answer.Nonce == hello.Nonce; ok {
			onAnswer()
		}
		return ok
	})
}

func (t *trunk) close() {
	if t.line != nil {
		t.stop()
		t.line = nil
	}
}

// trunkTo returns the trunk to a node, or nil if the directory does not list it.
func (r *Relay) trunkTo(prefix callwire.NodePrefix) *trunk {
	d, t := r.cfg.Directory(), r.trunks[prefix]
	if d == nil || t != nil && t.in == d {
		return t
	}
	i := slices.IndexFunc(d.Nodes, func(n directory.Node) bool {
		return callwire.PrefixOf(n.ID) == prefix && n.State != directory.Removed
	})
	if t != nil && (i < 0 || !slices.Equal(directory.DirectAddrs(t.node.ClientAddrs),
		directory.DirectAddrs(d.Nodes[i].ClientAddrs))) {
		t.close()
	}
	if i < 0 {
		delete(r.trunks, prefix)
		return nil
	}
	if t == nil {
		keys, err := callwire.NewTrunk(r.cfg.Identity, d.Nodes[i].Key)
		if err != nil {
			return nil
		}
		t = &trunk{keys: keys}
		r.trunks[prefix] = t
	}
	t.node, t.in = &d.Nodes[i], d
	return t
}

// forward sends a client's payload toward its destination.
func (r *Relay) forward(f callwire.Frame) {
	if f.To.Node == r.self {
		r.deliver(f)
		return
	}
	t := r.trunkTo(f.To.Node)
	if t == nil {
		return
	}
	if t.line == nil {
		l := t.newLine(r.cfg.Dialer, func() {})
		ctx, stop := context.WithCancel(r.ctx)
		t.line, t.stop = l, stop
		r.wg.Go(func() { l.run(ctx) })
	}
	t.used = time.Now()
	t.line.send(t.seal(f))
}

func (r *Relay) fromRelay(node callwire.NodePrefix, b []byte, from path) bool {
	t := r.trunkTo(node)
	if t == nil {
		return false
	}
	f, ok := t.keys.Open(b)
	switch {
	case ok && f.Op == callwire.OpHello:
		from.write(t.seal(callwire.Frame{Op: callwire.OpReady, Nonce: f.Nonce}))
	case ok && f.Op == callwire.OpData:
		r.deliver(f)
	}
	return ok
}
