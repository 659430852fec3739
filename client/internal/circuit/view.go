package circuit

import (
	"context"
	"errors"
	"sync"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/onionrouter/onion"
)

// view is one verified directory with a cache of its parsed onion keys.
type view struct {
	dir    *directory.Directory
	digest [32]byte
	signed *directory.Signed
	file   *directory.ClusterFile // that verified it
	// tooOld is the result of dir.CheckReleases. Such a directory is kept for the nodes' addresses, but carries no request.
	tooOld error

	mu       sync.Mutex
	keys     map[keyID]*onion.PublicKey
	compared comparison
}

type keyID struct {
	node   ident.NodeID
	period uint32
}

// verify checks a directory against the cluster file and against what this profile has seen.
func (n *Network) verify(s *directory.Signed) (*view, error) {
	file, have := n.trusted()
	d, err := file.Verify(s)
	if err != nil {
		return nil, err
	}
	if file.Successor != nil && !fromRoot(s, d.Version) {
		return nil, fault.New(fault.Unavailable, "check directory", "it is from before the cluster's new link")
	}
	if s.IsFormat1() {
		return nil, fault.New(fault.Unavailable, "check directory", "directory predates the cluster's "+
			"upgrade")
	}
	if err := d.CheckNewer(n.state.seen(file)); err != nil && !n.restored(d) {
		return nil, err
	}
	if have != nil {
		if err := file.CheckSuccession(have.signed, s); err != nil {
			return nil, err
		}
	}
	return &view{dir: d, digest: directory.Digest(s.Body), signed: s, file: file, tooOld: d.CheckReleases(),
		keys: map[keyID]*onion.PublicKey{}}, nil
}

// hopKey returns the node's onion key for the period.
func (v *view) hopKey(id ident.NodeID, period uint32) (onion.HopKey, error) {
	node, ok := v.dir.Node(id)
	if !ok {
		return onion.HopKey{}, fault.New(fault.Unavailable, "find onion key",
			"node %s is not in the directory", id.Short())
	}
	k, ok := node.OnionKey(period)
	if !ok {
		return onion.HopKey{}, fault.New(fault.Unavailable, "find onion key",
			"node %s has no onion key for period %d", id.Short(), period)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	kid := keyID{id, k.Period}
	pub := v.keys[kid]
	if pub == nil {
		var err error
		if pub, err = onion.ParsePublic(k.Key[:]); err != nil {
			return onion.HopKey{}, err
		}
		v.keys[kid] = pub
	}
	return onion.HopKey{Node: id, Period: k.Period, Key: pub}, nil
}

// fromRoot reports whether the signers of a verified directory derive from the root key, and not only from the founders. The
// file of a new link still names those, whose cluster may be running.
func fromRoot(s *directory.Signed, version uint64) bool {
	sets := s.Sets
	if len(s.Charters) > 0 {
		if s.Charters[0].ByAdmin() {
			return true
		}
		sets = s.Charters[0].Sets
	}
	return len(sets) > 0 && sets[0].ByAdmin() && uint64(sets[0].Number) <= version/directory.VersionsPerSet
}

// accept installs a verified directory unless a newer one has arrived. It writes it to disk first, so that a
// restart cannot fall back to an older one.
func (n *Network) accept(v *view) error {
	n.accepting.Lock()
	defer n.accepting.Unlock()
	file, have := n.trusted()
	if v.file.RootKey() != file.RootKey() { // the user has accepted a new link since v was verified
		return nil
	}
	if have != nil && have.dir.Version < v.dir.Version { // another node's answer may have come in between
		if err := file.CheckSuccession(have.signed, v.signed); err != nil {
			return err
		}
	}
	restored := n.restored(v.dir)
	err := n.state.update(func(k *savedState) bool {
		k.trust(file)
		if v.dir.Version <= k.Version && len(k.Directory) > 0 && !restored {
			return false
		}
		k.Version, k.Directory = v.dir.Version, v.signed.Encode()
		return true
	})
	if err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if have == nil || have.dir.Version < v.dir.Version || restored {
		v.noteCompared(v.dir.Version)
		n.view = v
		n.announceViewLocked()
	}
	return nil
}

// announce wakes the goroutines that wait for a directory. The caller holds mu.
func (n *Network) announce(err error) {
	n.missed = err
	close(n.fresh)
	n.fresh = make(chan struct{})
}

// announceViewLocked announces that a node has sent or confirmed the directory. One that is too old must wait for the end of
// the fetch, because another node may have its successor.
func (n *Network) announceViewLocked() {
	if n.view.tooOld == nil {
		n.announce(nil)
	}
}

// Fetched returns a channel that is closed when the result of Directory may have changed.
func (n *Network) Fetched() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.fresh
}

// current returns a directory that is usable now. If there is none, it waits for the next fetch and fails
// with Unavailable if that yields none. The caller decides whether the cluster is unreachable.
func (n *Network) current(ctx context.Context) (*view, error) {
	defer n.excuseDownload(ctx)()
	waited := false
	for {
		n.mu.Lock()
		v, fresh, missed := n.trustedView(), n.fresh, n.missed
		n.mu.Unlock()
		err := missed
		if errors.Is(missed, directory.ErrOtherAdmins) { // the nodes of v now serve someone whom the user has not accepted
			n.refetch()
			return nil, fault.Wrap(fault.Unavailable, "find cluster", directory.ErrOtherAdmins)
		}
		if v != nil && v.tooOld == nil { // the nodes may have been upgraded since, so only a fetch reports that error
			if err := n.clock.check(); err != nil {
				n.refetch()
				return nil, err
			}
			if err = n.usable(v); err == nil {
				return v, nil
			}
		}
		if errors.Is(missed, fault.ErrVersion) {
			n.refetch()
			return nil, fault.Wrap(fault.Unavailable, "find cluster", missed)
		}
		if waited && err != nil {
			return nil, fault.Wrap(fault.Unavailable, "find cluster", err)
		}
		n.refetch()
		select {
		case <-fresh:
			waited = true
		case <-ctx.Done():
			return nil, fault.Wrap(fault.Unavailable, "find cluster", errors.Join(err, ctx.Err()))
		}
	}
}
