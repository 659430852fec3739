package peers

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/wire"
)

var errFetched = errors.New("that is enough")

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

func (c *Client) FetchFrom(ctx context.Context, id ident.NodeID) {
	if p, err := c.Peer(id); err == nil {
		_ = p.Watch(ctx, c.cfg.View.Version(), func(s *directory.Signed) error {
			return errors.Join(c.cfg.View.Adopt(s), errFetched)
		})
	}
}

// followFor is how long a node watches another's directory until it turns to the next, so that a few that
// know nothing new do not hold each other back for long.
const followFor = 5 * time.Minute

// Follow keeps up with the directories of other nodes, one after the other: of the signers, or of all nodes,
// which finds the signers again for whoever was away while they changed.
func (c *Client) Follow(ctx context.Context, all bool) {
	var pause time.Duration
	at := int(c.cfg.Self[0])
	if all {
		at++ // another than the signer that is followed beside it
	}
	for ; ctx.Err() == nil; at++ {
		nodes := c.cfg.View.SignerNodes()
		if d, _ := c.cfg.View.Current(); all && d != nil {
			for i := range d.Nodes {
				if id := d.Nodes[i].ID; d.Nodes[i].State != directory.Removed && !slices.Contains(nodes, id) {
					nodes = append(nodes, id)
				}
			}
		}
		nodes = slices.DeleteFunc(nodes, func(id ident.NodeID) bool { return id == c.cfg.Self })
		if len(nodes) == 0 { // the only signer
			retry.Wait(ctx, c.cfg.View.Changes(), followFor)
			continue
		}
		id, before := nodes[at%len(nodes)], c.cfg.View.Version()
		limited, end := context.WithTimeout(ctx, followFor)
		p, err := c.Peer(id)
		if err == nil {
			err = p.Watch(limited, before, c.cfg.View.Adopt)
		}
		if c.cfg.View.Version() > before || limited.Err() != nil {
			pause = 0
		}
		end()
		c.cfg.Logger.Debug("directory watch ended", "node", id.Short(), "err", err)
		pause = retry.Double(pause, 20*time.Millisecond, 2*time.Second)
		retry.Wait(ctx, nil, pause)
	}
}
