package node

import (
	"context"
	"path/filepath"

	"github.com/gofrs/flock"
	"google.golang.org/grpc"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/safefile"
	"github.com/starling-swarm/starling/internal/transport/rpc"
)

// Refound makes a stopped node continue its cluster under a new link; see cluster.Refound. It calls newKey for the new
// admin key once the node is known to be stopped. It returns the new cluster file.
//
// Errors: Exists with ErrRunning, and those of New, newKey and cluster.Refound.
func Refound(cfg Config, newKey func() (private.SigningKey, error)) (*directory.ClusterFile, error) {
	return changeRoot(cfg, func(c cluster.Config) (*directory.ClusterFile, error) {
		key, err := newKey()
		if err != nil {
			return nil, err
		}
		return cluster.Refound(c, key)
	})
}

// FollowSuccessor makes a stopped node follow the link of another node's Refound. dial may be nil.
//
// Errors: Exists with ErrRunning, Denied (another cluster's link), and those of New, rpc.FollowLink and
// cluster.FollowSuccessor.
func FollowSuccessor(ctx context.Context, cfg Config, link directory.Link,
	dial rpc.DialFunc) (*directory.ClusterFile, error) {
	const op = "follow the new link"
	return changeRoot(cfg, func(c cluster.Config) (*directory.ClusterFile, error) {
		if link.ID != c.ClusterFile.ID {
			return nil, fault.New(fault.Denied, op, "it is for another cluster than %q", c.ClusterFile.Name)
		}
		file, err := rpc.FollowLink(ctx, link, dial)
		if err != nil {
			return nil, err
		}
		signed, err := rpc.AskNodes(ctx, link.Bootstrap, dial,
			func(ctx context.Context, conn grpc.ClientConnInterface) (*directory.Signed, error) {
				signed, _, err := rpc.FetchDirectory(ctx, conn, 0)
				if err == nil && signed == nil {
					err = fault.New(fault.Unavailable, op, "the node has no directory")
				}
				if err == nil {
					_, err = file.Verify(signed)
				}
				return signed, err
			})
		if err != nil {
			return nil, err
		}
		c.ClusterFile = file
		return file, cluster.FollowSuccessor(c, signed)
	})
}

// changeRoot runs change while it holds the lock of the node's data, and stores the cluster file that it returns. If it
// is interrupted in between, it can be repeated.
func changeRoot(cfg Config, change func(cluster.Config) (*directory.ClusterFile, error)) (*directory.ClusterFile,
	error) {
	const op = "change the cluster's link"
	n, err := New(cfg, Options{})
	if err != nil {
		return nil, err
	}
	lock := flock.New(filepath.Join(cfg.DataDir, lockFile))
	ok, err := lock.TryLock()
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, op, err)
	}
	if !ok {
		return nil, fault.Wrap(fault.Exists, op, ErrRunning)
	}
	defer lock.Close()
	file, err := change(cluster.Config{Identity: n.key, ClusterFile: n.file, Dir: cfg.DataDir})
	if err != nil {
		return nil, err
	}
	body, err := file.Encode()
	if err != nil {
		return nil, err
	}
	return file, safefile.ReplaceMode(cfg.ClusterFile, body, plainMode)
}
