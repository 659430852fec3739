package circuit

import (
	"context"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/rpc"
)

// A cluster that lost too many signers cannot renew its directory, though its nodes go on working. Clients
// must not stop for that; but neither may one node, or somebody between, keep a client with an old directory
// while there is a newer one. So a directory that is over holds for another hour whenever more than half of
// its nodes say that they know of none that is newer.

const (
	witnessedFor = time.Hour
	maxWitnesses = 16 // enough of them, in a large cluster
)

// witnessed is a directory that is over, and until when it holds all the same.
type witnessed struct {
	version uint64
	until   time.Time
}

// usable returns why a directory cannot be used now; nil: it can.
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

// confirm looks for a newer directory at all nodes if the current one is over, and lets that hold on if there
// is none. Errors: Unavailable (too few nodes answered).
func (n *Network) confirm(ctx context.Context) error {
	n.mu.Lock()
	v, held := n.view, n.witnessed
	n.mu.Unlock()
	stale, err := v.dir.CheckTime(n.Now())
	if err == nil || !stale ||
		held.version == v.dir.Version && held.until.Sub(n.Now()) > witnessedFor/2 {
		return nil // what is not over needs no witness, and what is ahead of its time is for others to judge
	}
	need := min(len(v.dir.Nodes)/2+1, maxWitnesses)
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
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
			if agree[s.id] = true; len(agree) >= need {
				cancel()
			}
		})
	}
	all.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.view != v {
		return nil // a newer one came
	}
	if len(agree) < need {
		return fault.New(fault.Unavailable, "check directory",
			"%v; %d nodes confirm that there is no newer one, want %d", err, len(agree), need)
	}
	n.witnessed = witnessed{v.dir.Version, n.Now().Add(witnessedFor)}
	n.announce(nil)
	return nil
}

// asksNewer asks one node for a newer directory than v, and takes it over.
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
