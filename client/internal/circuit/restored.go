package circuit

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/transport/rpc"
)

// A cluster that is restored from a backup continues from an old directory version, with new onion keys.

// suspectAfter is how many circuits have to fail in a row before a client looks for such a directory.
const suspectAfter = 3

// restored reports whether d has no higher version than the current directory, and was issued after it by the
// same signers. Issue times never decrease otherwise, so a node cannot pass off an old directory as such.
func (n *Network) restored(d *directory.Directory) bool {
	have := n.Directory()
	return have != nil && d.Version <= have.Version &&
		d.Version/directory.VersionsPerSet == have.Version/directory.VersionsPerSet &&
		d.IssuedAt > have.IssuedAt && d.IssuedAt.Time().Before(n.clock.now().Add(time.Minute))
}

// noteUnbuilt counts a circuit that could not be built.
func (n *Network) noteUnbuilt() {
	if n.unbuilt.Add(1)%suspectAfter == 0 {
		n.refetch()
	}
}

// suspectMove looks for such a directory if the cluster's link names addresses that the current one lacks. Call it for a
// new link, and when a guard does not answer: without one, no circuit is tried that could fail.
func (n *Network) suspectMove() {
	if file, v := n.trusted(); v != nil && len(rpc.UnknownAddresses(v.dir, file.Bootstrap)) > 0 {
		n.unbuilt.Add(suspectAfter)
		n.refetch()
	}
}

// fetchRestored asks a node that has no higher version for the directory that it has, if the current one does
// not work. It returns nil unless that directory is of a restored cluster.
func (n *Network) fetchRestored(ctx context.Context, conn grpc.ClientConnInterface) *directory.Signed {
	if stale, _ := n.Directory().CheckTime(n.clock.now()); !stale && n.unbuilt.Load() < suspectAfter {
		return nil
	}
	signed, _, err := rpc.FetchDirectory(ctx, conn, 0)
	if err != nil || signed == nil {
		return nil
	}
	if v, err := n.verify(signed); err != nil || !n.restored(v.dir) {
		return nil
	}
	return signed
}
