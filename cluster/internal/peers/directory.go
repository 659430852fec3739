package peers

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/starling-swarm/starling/cluster/internal/dirview"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

var errFetched = errors.New("watch period ended")

// fetchStagger is the delay before FetchNewer also queries the next node.
const fetchStagger = Timeout / 5

// FetchNewer fetches the directory from the nodes whose answers show a newer one. It asks them in turn, the newest
// first, because copies would only compete for the line.
func (c *Client) FetchNewer(ctx context.Context, answers map[ident.NodeID]*wire.NodeStatus) {
	nodes := slices.SortedFunc(maps.Keys(answers), func(a, b ident.NodeID) int {
		return cmp.Compare(answers[b].DirectoryVersion, answers[a].DirectoryVersion)
	})
	var all sync.WaitGroup
	for _, id := range nodes {
		if answers[id].DirectoryVersion <= c.cfg.View.Version() || ctx.Err() != nil {
			break
		}
		done := make(chan struct{})
		all.Go(func() {
			defer close(done)
			c.FetchFrom(ctx, id)
		})
		retry.Wait(ctx, done, fetchStagger)
	}
	all.Wait()
}

// directoryTime is added to a timeout once a node has begun to send its directory. gRPC shows no finer progress on
// a shared connection, whose keepalives detect a node that dies meanwhile.
const directoryTime = time.Minute

// patient is a connection whose streams add directoryTime to their stall timeouts.
type patient struct{ grpc.ClientConnInterface }

func (p patient) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string,
	opts ...grpc.CallOption) (grpc.ClientStream, error) {
	s, err := p.ClientConnInterface.NewStream(ctx, desc, method, opts...)
	if err != nil {
		return nil, err
	}
	return &patientStream{ClientStream: s, ctx: ctx}, nil
}

type patientStream struct {
	grpc.ClientStream
	ctx   context.Context
	first sync.Once
}

func (s *patientStream) RecvMsg(m any) error {
	s.first.Do(func() {
		if header, _ := s.Header(); header != nil { // it precedes the first message
			stall.Extend(s.ctx, directoryTime)
		}
	})
	return s.ClientStream.RecvMsg(m)
}

// FetchFrom adopts a node's directory if it is newer. It ignores errors.
func (c *Client) FetchFrom(ctx context.Context, id ident.NodeID) {
	if p, err := c.Peer(id); err == nil {
		_ = p.Watch(ctx, c.cfg.View.Version(), func(s *directory.Signed) error {
			return errors.Join(c.cfg.View.Adopt(s), errFetched)
		})
	}
}

// DirectoryOf returns a node's directory without verifying or adopting it, or nil if the node sends none.
func (c *Client) DirectoryOf(ctx context.Context, id ident.NodeID) (found *directory.Signed) {
	p, err := c.Peer(id)
	if err != nil {
		return nil
	}
	ctx, cancel := stall.WithTimeout(ctx, Timeout)
	defer cancel()
	p.Conn = patient{p.Conn}
	_ = p.Watch(ctx, 0, func(signed *directory.Signed) error { // the caller asks again
		found = signed
		return errFetched
	})
	return found
}

// followFor is how long a node watches one peer's directory before it tries the next, so that a few outdated
// nodes do not keep each other outdated.
const followFor = 5 * time.Minute

// Follow watches the directory of one peer after another until ctx ends. It rotates through the signers or
// through all nodes. The latter finds the signers if they have changed since the cluster was founded, or while this
// node was down.
func (c *Client) Follow(ctx context.Context, all bool) {
	var pause time.Duration
	at := int(c.cfg.Self[0])
	if all {
		at++ // start at a different node than the loop over the signers
	}
	for ; ctx.Err() == nil; at++ {
		viewed, before := c.cfg.View.Changes(), c.cfg.View.Version()
		nodes, period := c.cfg.View.SignerNodes(), followFor
		if all {
			nodes = c.sources()
		}
		if all && before == 0 {
			period = Timeout // the peer may have no directory either
		}
		nodes = slices.DeleteFunc(nodes, func(id ident.NodeID) bool { return id == c.cfg.Self })
		switch {
		case len(nodes) > 0:
			if c.watch(ctx, nodes[at%len(nodes)], period) {
				pause = 0
			}
		case before > 0 || !all: // this node is the only signer
			retry.Wait(ctx, viewed, followFor)
			continue
		}
		pause = retry.Double(pause, 20*time.Millisecond, 2*time.Second)
		retry.Wait(ctx, nil, pause)
	}
}

// sources returns all nodes that may have a newer directory. Those that gossip sees count too, because every node
// that the cluster file or an old directory names may be gone. What they send is verified like any directory.
func (c *Client) sources() (nodes []ident.NodeID) {
	if d, _ := c.cfg.View.Current(); d != nil {
		nodes = slices.Concat(c.cfg.View.SignerNodes(), dirview.ActiveNodes(d))
	}
	nodes = append(nodes, c.cfg.Neighbours()...)
	slices.SortFunc(nodes, func(a, b ident.NodeID) int { return bytes.Compare(a[:], b[:]) })
	return slices.Compact(nodes)
}

// waitWhileSigner returns when a node is not a signer, or ctx ends.
func (c *Client) waitWhileSigner(ctx context.Context, id ident.NodeID) {
	for ctx.Err() == nil {
		viewed := c.cfg.View.Changes()
		if !c.cfg.View.IsSigner(id) {
			return
		}
		retry.Wait(ctx, viewed, followFor)
	}
}

// watch adopts a node's directories for a period. It reports whether the node sent a newer one or kept the stream open.
func (c *Client) watch(ctx context.Context, id ident.NodeID, period time.Duration) bool {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	ctx, end := stall.WithTimeout(ctx, period)
	defer end()
	if c.cfg.View.IsSigner(id) { // two former signers would otherwise wait for each other's news
		tasks.Go(func() {
			c.waitWhileSigner(ctx, id)
			end()
		})
	}
	before := c.cfg.View.Version()
	p, err := c.Peer(id)
	if err == nil {
		p.Conn = patient{p.Conn}
		err = p.Watch(ctx, before, c.cfg.View.Adopt)
	}
	c.cfg.Logger.Debug("directory watch ended", "node", id.Short(), "err", err)
	return c.cfg.View.Version() > before || ctx.Err() != nil
}
