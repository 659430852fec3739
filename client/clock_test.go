package client_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

const day = 24 * time.Hour

// clock is a time that a test moves, for all of its clients: this machine's clock and the nodes' go with it.
type clock struct {
	mu    sync.Mutex
	moves []move                       // oldest first
	wall  time.Duration                // this machine's clock, apart from the nodes'
	nodes func(i int) time.Duration    // how far the i-th node asked is off; nil: none is
	asked []map[ident.NodeID]time.Time // what Times was given as besides
}

// move says how far ahead time is from an instant on.
type move struct {
	from  time.Time
	ahead time.Duration
}

// pass moves the clock ahead by d. Nodes stamp envelopes in milliseconds, so the move begins with a new one.
func (k *clock) pass(d time.Duration) {
	time.Sleep(time.Millisecond)
	k.mu.Lock()
	defer k.mu.Unlock()
	last := time.Duration(0)
	if n := len(k.moves); n > 0 {
		last = k.moves[n-1].ahead
	}
	k.moves = append(k.moves, move{time.Now().Truncate(time.Millisecond), last + d})
}

// at turns a real instant into one of the test.
func (k *clock) at(t time.Time) time.Time {
	k.mu.Lock()
	defer k.mu.Unlock()
	ahead := time.Duration(0)
	for _, m := range k.moves {
		if !t.Before(m.from) {
			ahead = m.ahead
		}
	}
	return t.Add(ahead)
}

func (k *clock) atMS(ms unixms.Time) unixms.Time { return unixms.Of(k.at(ms.Time())) }

func (k *clock) local() time.Time {
	t := k.at(time.Now())
	k.mu.Lock()
	defer k.mu.Unlock()
	return t.Add(k.wall)
}

func (k *clock) set(wall time.Duration, nodes func(int) time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.wall, k.nodes, k.asked = wall, nodes, nil
}

// timed is a network that goes by a clock.
type timed struct {
	client.Network
	*clock
}

func (n timed) Now() time.Time { return n.at(n.Network.Now()) }

func (n timed) Do(ctx context.Context, purpose string, m ident.MailboxID, b []byte,
	sign client.SignFunc) (*envelope.Response, ident.Path, error) {
	resp, path, err := n.Network.Do(ctx, purpose, m, b, sign)
	if err == nil {
		resp.Clock = n.atMS(resp.Clock)
		for _, r := range resp.Results {
			for i := range r.Envelopes {
				r.Envelopes[i].StoredAt = n.atMS(r.Envelopes[i].StoredAt)
			}
		}
	}
	return resp, path, err
}

// Ask makes the digest that a replica of that time would give.
func (n timed) Ask(ctx context.Context, m ident.MailboxID, b []byte, sign client.SignFunc,
	besides ...ident.NodeID) (*envelope.Response, error) {
	r, err := envelope.DecodeRequest(b)
	if err != nil {
		return nil, err
	}
	op, digest := r.Ops[0].(envelope.Digest)
	if digest {
		r.Ops[0] = envelope.Retrieve{Namespaces: op.Namespaces, After: op.After}
	}
	resp, err := n.Network.Ask(ctx, m, r.Encode(), sign, besides...)
	if err != nil || !digest || resp.Err() != nil {
		return resp, err
	}
	res := envelope.Result{Seq: min(op.UpTo, resp.Results[0].Seq), Running: op.Sum}
	for _, e := range resp.Results[0].Envelopes {
		e.StoredAt = n.atMS(e.StoredAt)
		switch {
		case e.Seq > op.UpTo:
			res.More = true
		case e.Lasts(op.Lasting):
			res.Running = envelope.Fold(res.Running, m, &e)
		}
	}
	resp.Results[0] = res
	return resp, nil
}

func (n timed) Subscribe(ctx context.Context, m ident.MailboxID, build func() []byte, sign client.SignFunc,
	handle func(envelope.Envelope) error) error {
	return n.Network.Subscribe(ctx, m, build, sign, func(e envelope.Envelope) error {
		e.StoredAt = n.atMS(e.StoredAt)
		return handle(e)
	})
}

func (n timed) Times(ctx context.Context, count int,
	besides map[ident.NodeID]time.Time) (map[ident.NodeID]time.Time, error) {
	times, err := n.Network.Times(ctx, count, besides)
	n.mu.Lock()
	n.asked = append(n.asked, besides)
	off := n.nodes
	n.mu.Unlock()
	i := 0
	for id, t := range times {
		if i == count { // a client must not count on more
			delete(times, id)
			continue
		}
		times[id] = n.at(t)
		if off != nil {
			times[id] = times[id].Add(off(i))
		}
		i++
	}
	return times, err
}

func (k *clock) config(t testing.TB, cluster home, label string) client.Config {
	t.Helper()
	cfg := config(t, cluster, label)
	cfg.SetNetwork(func(inner client.Network) client.Network { return timed{inner, k} })
	cfg.SetWall(k.local)
	return cfg
}
