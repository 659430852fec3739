package circuit

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/transport/rpc"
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
	stale, err := v.dir.CheckTime(n.clock.now())
	if err == nil || !stale {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.witnessed.version == v.dir.Version && n.clock.now().Before(n.witnessed.until) {
		return nil
	}
	return err
}

// confirm asks the nodes for a newer directory if the current one has expired, and extends the current one if
// there is none. Errors: Unavailable (too few nodes responded).
func (n *Network) confirm(ctx context.Context) error {
	n.mu.Lock()
	v, held := n.view, n.witnessed
	n.mu.Unlock()
	stale, err := v.dir.CheckTime(n.clock.now())
	if err == nil || !stale ||
		held.version == v.dir.Version && held.until.Sub(n.clock.now()) > witnessedFor/2 {
		return nil // not expired, or not yet valid, which is checked elsewhere
	}
	need := min(len(v.dir.Nodes)/2+1, maxWitnesses)
	agree, ahead := n.askWitnesses(ctx, v, need)
	if len(ahead) > 0 {
		// Nodes that do not deliver what they claim only lose their say.
		_ = n.download(ctx, fetchTimeout, ahead, func(ctx context.Context, _ ident.NodeID, conn *rpc.Conn) error {
			return n.fetchNewer(ctx, conn, v)
		})
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.view != v {
		return nil // a newer one arrived
	}
	if agree < need {
		return fault.New(fault.Unavailable, "check directory",
			"%v; %d nodes confirm that there is no newer one, want %d", err, agree, need)
	}
	n.witnessed = witnessed{v.dir.Version, n.clock.now().Add(witnessedFor)}
	n.announce(nil)
	return nil
}

// askWitnesses asks the nodes of v for their version until need of them have no newer one. It returns how many
// agree, and those that claim a newer one.
func (n *Network) askWitnesses(ctx context.Context, v *view, need int) (agree int, ahead []source) {
	ctx, cancel := context.WithTimeout(ctx, n.answerWait()+fetchTimeout+n.proxyTime())
	defer cancel()
	witnesses := slices.DeleteFunc(n.sources(), func(s source) bool {
		_, listed := v.dir.Node(s.id)
		return !listed
	})
	var mu sync.Mutex
	var all sync.WaitGroup
	for i, s := range witnesses {
		if i == need && !sleep(ctx, n.answerWait()) { // the others need not see this client's address
			break
		}
		all.Go(func() {
			version, err := n.versionAt(ctx, s)
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			if version > v.dir.Version {
				ahead = append(ahead, s)
			} else {
				agree++
			}
			if agree >= need {
				cancel()
			}
		})
	}
	all.Wait()
	return agree, ahead
}

// fetchNewer fetches and accepts a directory that is newer than v.
func (n *Network) fetchNewer(ctx context.Context, conn *rpc.Conn, v *view) error {
	errNone := fault.New(fault.Unavailable, "fetch directory", "the node has no newer one")
	signed, _, err := rpc.FetchDirectory(ctx, conn, v.dir.Version)
	if signed == nil || err != nil {
		return cmp.Or[error](err, errNone)
	}
	got, err := n.verify(signed)
	if err != nil {
		return err
	}
	if got.digest == v.digest {
		return errNone
	}
	return n.accept(got)
}
