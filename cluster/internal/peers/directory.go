package peers

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/dirview"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/wire"
)

var errFetched = errors.New("watch period ended")

// FetchNewer fetches the directory from the nodes whose answers show a newer one.
func (c *Client) FetchNewer(ctx context.Context, answers map[ident.NodeID]*wire.NodeStatus) {
	var all sync.WaitGroup
	for id, a := range answers {
		if a.DirectoryVersion > c.cfg.View.Version() {
			all.Go(func() { c.FetchFrom(ctx, id) })
		}
	}
	all.Wait()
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
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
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

// watch adopts a node's directories for a period. It reports whether the node sent a newer one or kept the stream open.
func (c *Client) watch(ctx context.Context, id ident.NodeID, period time.Duration) bool {
	ctx, end := context.WithTimeout(ctx, period)
	defer end()
	before := c.cfg.View.Version()
	p, err := c.Peer(id)
	if err == nil {
		err = p.Watch(ctx, before, c.cfg.View.Adopt)
	}
	c.cfg.Logger.Debug("directory watch ended", "node", id.Short(), "err", err)
	return c.cfg.View.Version() > before || ctx.Err() != nil
}
