package circuit

import (
	"context"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/rpc"
)

// A cluster that has lost too many signers cannot renew its directory, although its nodes keep working.
// Clients must not stop for that, but neither may a single node or an on-path attacker hold a client on an
// old directory while a newer one exists. An expired directory is therefore extended by an hour whenever more
// than half of its nodes report that they have no newer one.

const (
	witnessedFor = time.Hour
	maxWitnesses = 16 // sufficient even in a large cluster
)

// witnessed records until when an expired directory is extended.
type witnessed struct {
	version uint64
	until   time.Time
}

// usable returns an error if a directory cannot be used now.
func (n *Network) usable(v *view) error {
	stale, err := v.dir.CheckTime(n.Now())
	if err == nil || !stale {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.witnessed.version == v.dir.Version && n.Now().Before(n.witnessed.until) {
		return nil
	}
	return err
}

// confirm asks all nodes for a newer directory if the current one has expired, and extends the current one if
// there is none. Errors: Unavailable (too few nodes responded).
func (n *Network) confirm(ctx context.Context) error {
	n.mu.Lock()
	v, held := n.view, n.witnessed
	n.mu.Unlock()
	stale, err := v.dir.CheckTime(n.Now())
	if err == nil || !stale ||
		held.version == v.dir.Version && held.until.Sub(n.Now()) > witnessedFor/2 {
		return nil // not expired, or not yet valid, which is checked elsewhere
	}
	need := min(len(v.dir.Nodes)/2+1, maxWitnesses)
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout+n.proxyTime())
	defer cancel()
	var mu sync.Mutex
	var all sync.WaitGroup
	agree := make(map[ident.NodeID]bool)
	for _, s := range n.sources() {
		if _, listed := v.dir.Node(s.id); !listed {
			continue
		}
		all.Go(func() {
			if newer, err := n.asksNewer(ctx, s, v); err != nil || newer {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			agree[s.id] = true
			if len(agree) >= need {
				cancel()
			}
		})
	}
	all.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.view != v {
		return nil // a newer one arrived
	}
	if len(agree) < need {
		return fault.New(fault.Unavailable, "check directory",
			"%v; %d nodes confirm that there is no newer one, want %d", err, len(agree), need)
	}
	n.witnessed = witnessed{v.dir.Version, n.Now().Add(witnessedFor)}
	n.announce(nil)
	return nil
}

// asksNewer asks one node for a directory newer than v, and accepts it if there is one.
func (n *Network) asksNewer(ctx context.Context, s source, v *view) (newer bool, err error) {
	conn, done, err := n.borrow(s)
	if err != nil {
		return false, err
	}
	defer done()
	signed, _, err := rpc.FetchDirectory(ctx, conn, v.dir.Version)
	if err != nil || signed == nil {
		return false, err
	}
	got, err := n.verify(signed)
	if err != nil {
		return false, err
	}
	return true, n.accept(got)
}
