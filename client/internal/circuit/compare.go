package circuit

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/transport/rpc"
)

// Only the whole directory shows whether a cluster was restored (restored.go). Circuits fail far more often from a
// restart or from load, which such downloads make worse, so a client repeats that of one version ever more rarely.
const (
	compareMin = 15 * time.Second
	compareMax = 2 * time.Minute
)

// comparison is the newest download of a directory that did not replace a view.
type comparison struct {
	version uint64
	at      time.Time
	pause   time.Duration // until that version is downloaded again
}

func (v *view) noteCompared(version uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.compared = comparison{version, time.Now(), retry.Double(v.compared.pause, compareMin, compareMax)}
}

// compare is fetchRestored, unless the node has a version that was downloaded recently.
func (n *Network) compare(ctx context.Context, conn *rpc.Conn, v *view) *directory.Signed {
	if stale, _ := v.dir.CheckTime(n.clock.now()); !stale && n.unbuilt.Load() < suspectAfter {
		return nil
	}
	version, _, err := rpc.DirectoryVersion(ctx, conn)
	v.mu.Lock()
	last := v.compared
	v.mu.Unlock()
	if err != nil || version == 0 || version == last.version && time.Since(last.at) < last.pause {
		return nil
	}
	defer v.noteCompared(version)
	return n.fetchRestored(ctx, conn)
}
