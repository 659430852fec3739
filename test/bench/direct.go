package main

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/transport/rpc"
	"github.com/starling-swarm/starling/internal/transport/wire"
	"github.com/starling-swarm/starling/internal/unixms"
)

// direct stores without relays, into so many mailboxes at random; 0: as many as there are clients. This
// process takes the key of a follower and hands requests to the leader as a follower does: all on one stream,
// with TLS. The cluster has one swarm.
func direct(mailboxes int) func(context.Context, run, *cluster) ([]result, error) {
	return func(ctx context.Context, r run, c *cluster) (out []result, err error) {
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		f, err := findLeader(ctx, c)
		if err != nil {
			return nil, err
		}
		var all []ident.MailboxID
		for _, n := range r.clients {
			if want := cmp.Or(mailboxes, n); len(all) != want {
				if all, err = f.newMailboxes(want); err != nil {
					return nil, err
				}
			}
			store := func(_ context.Context, body []byte) error {
				op := envelope.Store{Namespace: envelope.Inbox, TTL: 3600, Body: body}
				return f.do(unsigned(&envelope.Request{Mailbox: all[rand.N(len(all))], Ops: []envelope.Op{op}}))
			}
			connect := func(int) (put, func(), error) { return store, func() {}, nil }
			res, err := load(ctx, r, n, connect, c.nodes)
			if err != nil {
				return nil, err
			}
			out = append(out, res)
		}
		return out, nil
	}
}

// firstSwarm is the one swarm of a cluster that has no other.
const firstSwarm = 1

// follower is a stream of requests from one node to another.
type follower struct {
	id      ident.NodeID
	ctx     context.Context // ends with the stream
	waiting sync.Map        // number of a request: chan *wire.Answer

	sending sync.Mutex
	stream  *wire.ForwardStream
	last    uint64
}

// findLeader tries one node after the other, until one makes a mailbox.
func findLeader(ctx context.Context, c *cluster) (f *follower, err error) {
	to := 0
	err = eventually(ctx, func() (err error) {
		from := to
		to = (to + 1) % len(c.nodes)
		if f, err = follow(ctx, c, from, to); err == nil {
			_, err = f.newMailbox()
		}
		return err
	})
	return f, err
}

// follow opens a stream that lives until ctx ends.
func follow(ctx context.Context, c *cluster, from, to int) (*follower, error) {
	own, errOwn := node.ReadIdentity(c.file(from, "node.key"))
	other, errOther := node.ReadIdentity(c.file(to, "node.key"))
	if err := errors.Join(errOwn, errOther); err != nil {
		return nil, err
	}
	identity, err := rpc.NewIdentity(own)
	if err != nil {
		return nil, err
	}
	conn, err := rpc.NewPeerDialer(identity, nil).GRPC(idOf(other),
		func() (string, error) { return c.addr(to, peerPort), nil })
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	stream, err := wire.Peer{Conn: conn}.Forward(ctx)
	if err != nil {
		return nil, err
	}
	ctx, end := context.WithCancelCause(ctx)
	f := &follower{id: idOf(own), ctx: ctx, stream: stream}
	go func() { end(f.receive()) }()
	return f, nil
}

func idOf(key private.SigningKey) ident.NodeID {
	public := key.Public()
	return ident.NodeIDOf(public[:])
}

func (f *follower) receive() error {
	for {
		a, err := f.stream.Recv()
		if err != nil {
			return err
		}
		if w, ok := f.waiting.LoadAndDelete(a.ID); ok {
			w.(chan *wire.Answer) <- a
		}
	}
}

func (f *follower) do(s envelope.Signed) error {
	q, answer := &wire.Request{Swarm: firstSwarm, Signed: s.Encode()}, make(chan *wire.Answer, 1)
	f.sending.Lock()
	f.last++
	q.ID = f.last
	f.waiting.Store(q.ID, answer)
	err := f.stream.Send(q)
	f.sending.Unlock()
	if err != nil {
		return err
	}
	select {
	case a := <-answer:
		if a.Fault != nil {
			return a.Fault
		}
		resp, err := envelope.DecodeResponse(a.Response)
		if err != nil {
			return err
		}
		return resp.Err()
	case <-f.ctx.Done():
		return context.Cause(f.ctx)
	}
}

func unsigned(r *envelope.Request) envelope.Signed {
	return envelope.Signed{TimeMS: unixms.Of(time.Now()), Bytes: r.Encode()}
}

func (f *follower) newMailbox() (ident.MailboxID, error) {
	public, key, errKey := ed25519.GenerateKey(nil)
	authority, _, errAuthority := ed25519.GenerateKey(nil)
	if err := errors.Join(errKey, errAuthority); err != nil {
		return ident.MailboxID{}, err
	}
	m := ident.MailboxID(public)
	s := unsigned(&envelope.Request{Mailbox: m, Authority: m,
		Ops: []envelope.Op{envelope.SetAuthority{Change: envelope.Genesis, Key: [32]byte(authority)}}})
	text := envelope.SignedBytes(envelope.LabelRequest, f.id, [32]byte{}, s.TimeMS, s.Bytes)
	copy(s.Signature[:], ed25519.Sign(key, text))
	return m, f.do(s)
}

func (f *follower) newMailboxes(n int) ([]ident.MailboxID, error) {
	all := make([]ident.MailboxID, n)
	var g errgroup.Group
	g.SetLimit(64)
	for i := range all {
		g.Go(func() (err error) {
			all[i], err = f.newMailbox()
			return err
		})
	}
	return all, g.Wait()
}
