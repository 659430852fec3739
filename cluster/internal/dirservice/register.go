package dirservice

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/retry"
)

// registration tracks the desired state of this node's directory entry.
type registration struct {
	mu       sync.Mutex
	keys     []directory.OnionKey
	want     uint64           // starts at 1 and increases with every change
	accepted uint64           // the newest want that the directory has committed; 0 if none
	changed  notify.Broadcast // fired when want or accepted changes
	running  bool
	refused  error // the directory's last permanent rejection
	serial   uint64
	web      atomic.Pointer[string] // see AnnounceWeb
}

// PublishOnionKeys sets the node's onion keys in the directory. See cluster.Node.PublishOnionKeys.
func (svc *Service) PublishOnionKeys(ctx context.Context, keys []directory.OnionKey) error {
	e := svc.Entry(keys)
	if err := e.Check(); err != nil {
		return err
	}
	r := &svc.registration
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

// refresh makes the node register again because its entry has changed.
func (r *registration) refresh() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.want++
	r.changed.Fire()
}

// AnnounceWeb sets the node's web endpoint in the directory. See cluster.Node.AnnounceWeb.
func (svc *Service) AnnounceWeb(addr string) {
	svc.registration.web.Store(&addr)
	svc.registration.refresh()
}

// Entry returns this node's directory entry.
func (svc *Service) Entry(keys []directory.OnionKey) directory.Node {
	e := svc.cfg.Entry
	e.OnionKeys, e.Rebuilt = keys, svc.sup.Meta().Rebuilt()
	if web := svc.registration.web.Load(); web != nil && *web != "" {
		e.ClientAddrs = append(slices.Clip(e.ClientAddrs), *web)
	}
	e.Announce(directory.CurrentProtocol)
	return e
}

// Register keeps the node's directory entry up to date. It fails only if the cluster permanently rejects the
// node.
func (svc *Service) Register(ctx context.Context) error {
	r := &svc.registration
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
		if !svc.listedAs(keys) { // the usual case after a restart
			if err := svc.cfg.CheckClone(ctx); err != nil {
				return err
			}
			err = svc.submitEntry(ctx, keys)
		}
		switch kind := fault.KindOf(err); {
		case err == nil:
			r.mu.Lock()
			r.accepted = want
			r.changed.Fire()
			r.mu.Unlock()
			pause = 0
			continue
		case kind == fault.Invalid && svc.view.Version() == 0, kind == fault.Unauthenticated:
			return err // the nodes disagree about the cluster, or it rejects this node
		case kind != fault.Unavailable && kind != fault.Stale:
			svc.cfg.Logger.Error("the directory rejects this node", "err", err)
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

// listedAs reports whether the signed directory has the desired entry.
func (svc *Service) listedAs(keys []directory.OnionKey) bool {
	d, _ := svc.view.Current()
	if d == nil {
		return false
	}
	got, ok := d.Node(svc.id)
	if !ok {
		return false
	}
	want := svc.Entry(keys)
	if want.Labels() != d.Declared(got) {
		return false
	}
	want.SetLabels(got.Labels())
	want.State = got.State
	want.Roles |= got.Roles & directory.RoleDirectory // the directory assigns both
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
func (svc *Service) submitEntry(ctx context.Context, keys []directory.OnionKey) error {
	r := &svc.registration
	r.mu.Lock()
	r.serial = max(r.serial+1, uint64(svc.now().UnixMilli()))
	serial := r.serial
	r.mu.Unlock()
	d := &dirstate.Descriptor{Cluster: svc.cfg.ClusterFile.ID, Serial: serial, Node: svc.Entry(keys)}
	proof := Proof(svc.cfg.Secret, svc.cfg.ClusterFile.ID, d.Node.Key)
	command := dirstate.NewRegister(svc.cfg.Identity, proof, d)
	command.Certificate = svc.cfg.Certificate
	if !svc.cfg.Ticket.IsZero() {
		command.UseTicket(svc.cfg.Ticket.Signing())
	}
	_, err := svc.Submit(ctx, dirstate.Encode(command))
	if e, ok := errors.AsType[*fault.Error](err); ok && e.Kind == fault.Stale {
		// this node's clock went back since its last registration
		r.mu.Lock()
		r.serial = max(r.serial, e.Head)
		r.mu.Unlock()
	}
	return err
}
