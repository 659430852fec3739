package cluster

import (
	"context"
	"reflect"
	"sync"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/cluster/internal/swarm"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/retry"
)

// registration is what this node wants its directory entry to be.
type registration struct {
	mu       sync.Mutex
	keys     []directory.OnionKey
	want     uint64           // from 1; rises with every change of keys
	accepted uint64           // the newest want that is in the directory's log; 0: none
	changed  notify.Broadcast // fired when want or accepted changes
	running  bool
	refused  error // the directory's last answer, if it was a final one
	serial   uint64
}

// PublishOnionKeys makes keys the node's onion keys in the directory and returns once they are in its log.
// Before Run it only remembers them for the node's first registration, which saves a version.
//
// Errors: Invalid (more than directory.MaxOnionKeys, or periods that do not rise), Unavailable (ctx ended
// first; the node goes on trying), and what the directory refuses with.
func (n *Node) PublishOnionKeys(ctx context.Context, keys []directory.OnionKey) error {
	e := n.entry(keys)
	if err := e.Check(); err != nil {
		return err
	}
	r := &n.registration
	r.mu.Lock()
	r.keys = append([]directory.OnionKey(nil), keys...)
	r.want++
	mine := r.want
	r.refused = nil
	r.changed.Fire()
	running := r.running
	r.mu.Unlock()
	for running {
		r.mu.Lock()
		changed, done, refused := r.changed.Watch(), r.accepted >= mine, r.refused
		running = r.running
		r.mu.Unlock()
		switch {
		case done:
			return nil
		case refused != nil:
			return refused
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fault.Wrap(fault.Unavailable, "publish onion keys", ctx.Err())
		}
	}
	return nil
}

// refresh makes the node register once more: its entry has changed.
func (r *registration) refresh() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.want++
	r.changed.Fire()
}

// entry is this node's directory entry.
func (n *Node) entry(keys []directory.OnionKey) directory.Node {
	e := n.cfg.entry()
	e.OnionKeys, e.Rebuilt = keys, n.sup.Meta().Rebuilt()
	e.Announce(directory.CurrentProtocol)
	return e
}

// entry is what the configuration says of the node.
func (c *Config) entry() directory.Node {
	return directory.Node{
		ID: c.id(), Key: c.Identity.Public(), Roles: c.Roles, State: directory.Alive, Incarnation: c.Incarnation,
		Weight: c.Weight, PeerAddr: c.PeerAddr, ClientAddrs: c.ClientAddrs, Zone: c.Zone, Operator: c.Operator,
	}
}

// register keeps the node's directory entry as it should be. It returns an error only when the cluster will
// never take the node.
func (n *Node) register(ctx context.Context) error {
	r := &n.registration
	r.mu.Lock()
	r.running = true
	r.mu.Unlock()
	defer func() {
		r.mu.Lock()
		r.running = false
		r.changed.Fire()
		r.mu.Unlock()
	}()
	var pause time.Duration
	for ctx.Err() == nil {
		r.mu.Lock()
		changed, want, keys, done := r.changed.Watch(), r.want, r.keys, r.accepted == r.want
		r.mu.Unlock()
		if done {
			select {
			case <-changed:
			case <-ctx.Done():
			}
			continue
		}
		var err error
		if !n.listedAs(keys) { // after a restart it mostly is
			if err := n.checkMovedClone(ctx); err != nil {
				return err
			}
			err = n.submitEntry(ctx, keys)
		}
		switch kind := fault.KindOf(err); {
		case err == nil:
			r.mu.Lock()
			r.accepted = want
			r.changed.Fire()
			r.mu.Unlock()
			pause = 0
			continue
		case kind == fault.Invalid && n.view.Version() == 0, kind == fault.Unauthenticated:
			return err // the nodes disagree about the cluster, or it does not take this one
		case kind != fault.Unavailable && kind != fault.Stale:
			n.cfg.Logger.Error("directory refuses this node", "err", err)
			r.mu.Lock()
			r.refused = err
			r.changed.Fire()
			changed = r.changed.Watch()
			r.mu.Unlock()
		}
		pause = retry.Double(pause, 10*time.Millisecond, time.Second)
		retry.Wait(ctx, changed, pause)
	}
	return nil
}

// listedAs reports whether the signed directory shows this node as it should be.
func (n *Node) listedAs(keys []directory.OnionKey) bool {
	d, _ := n.view.Current()
	if d == nil {
		return false
	}
	got, ok := d.Node(n.id)
	if !ok {
		return false
	}
	want := n.entry(keys)
	want.State = got.State
	want.Roles |= got.Roles & directory.RoleDirectory // the directory decides about both
	return reflect.DeepEqual(normalized(*got), normalized(want))
}

// normalized makes empty and absent lists the same.
func normalized(n directory.Node) directory.Node {
	if len(n.ClientAddrs) == 0 {
		n.ClientAddrs = nil
	}
	if len(n.OnionKeys) == 0 {
		n.OnionKeys = nil
	}
	if len(n.Rebuilt) == 0 {
		n.Rebuilt = nil
	}
	return n
}

// submitEntry registers the node's entry under a fresh serial.
func (n *Node) submitEntry(ctx context.Context, keys []directory.OnionKey) error {
	r := &n.registration
	r.mu.Lock()
	r.serial = max(r.serial+1, uint64(n.now().UnixMilli()))
	serial := r.serial
	r.mu.Unlock()
	d := &dirstate.Descriptor{Cluster: n.cfg.ClusterFile.ID, Serial: serial, Node: n.entry(keys)}
	proof := proofOf(n.cfg.Secret, n.cfg.ClusterFile.ID, d.Node.Key)
	command := dirstate.NewRegister(n.cfg.Identity, proof, d)
	if !n.cfg.Ticket.IsZero() {
		command.UseTicket(n.cfg.Ticket.Signing())
	}
	_, err := n.submit(ctx, dirstate.Encode(command))
	if e := swarm.AsFault(err); e != nil && e.Kind == fault.Stale {
		// this node's clock went back since it registered last
		r.mu.Lock()
		r.serial = max(r.serial, e.Head)
		r.mu.Unlock()
	}
	return err
}
