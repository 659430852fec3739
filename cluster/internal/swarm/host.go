package swarm

import (
	"context"
	"os"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
)

// dropReplicas closes and deletes the replicas that the directory no longer assigns to this node, including
// those left by an earlier run. Their groups have already removed them, and the directory has named their
// successors. kept holds the function that stops each replica's supervision.
func (svc *Service) dropReplicas(d *directory.Directory, cancels map[ident.SwarmID]func()) error {
	e, listed := d.Node(svc.id)
	if !listed {
		return nil
	}
	for i := range d.Swarms {
		w := &d.Swarms[i]
		k, _ := svc.sup.Meta().Get(w.ID)
		times := k.Times
		if e.Incarnation == svc.cfg.Incarnation {
			times = max(times, uint16(e.ReplicaIncarnation(w.ID)))
		}
		_, err := os.Stat(svc.sup.ReplicaDir(w.ID))
		if times == k.Times && (err != nil || slices.Contains(w.Members(), svc.id)) {
			continue
		}
		if err := svc.dropReplica(w.ID, times, cancels); err != nil {
			return err
		}
	}
	for id := ident.SwarmID(1); id <= d.Newest(); id++ { // swarms that were merged into others
		if _, ok := d.Swarm(id); ok {
			continue
		}
		if _, err := os.Stat(svc.sup.ReplicaDir(id)); err != nil {
			continue
		}
		k, _ := svc.sup.Meta().Get(id)
		if err := svc.dropReplica(id, k.Times, cancels); err != nil {
			return err
		}
	}
	return nil
}

// dropReplica closes and deletes a replica. times determines the name of its successor.
func (svc *Service) dropReplica(id ident.SwarmID, times uint16, cancels map[ident.SwarmID]func()) error {
	if end := cancels[id]; end != nil {
		end()
		delete(cancels, id)
	}
	if r := svc.Replica(id); r != nil {
		r.Crash()
	}
	return svc.sup.Drop(id, times)
}

// Host supervises the replicas that the directory assigns to this node until ctx ends. It calls prepare with
// each directory before it acts on it, and returns the first error of prepare or of a replica's supervision.
func (svc *Service) Host(ctx context.Context, prepare func(*directory.Directory) error) error {
	supervisors, ctx := errgroup.WithContext(ctx)
	cancels := make(map[ident.SwarmID]func()) // each ends the supervision of a replica, and waits for that
	for ctx.Err() == nil {
		viewed := svc.view.Changes()
		if d, _ := svc.view.Current(); d != nil {
			if err := prepare(d); err != nil {
				return err
			}
			if err := svc.dropReplicas(d, cancels); err != nil {
				return err
			}
			for i := range d.Swarms {
				id := d.Swarms[i].ID
				if !slices.Contains(d.Swarms[i].Members(), svc.id) || cancels[id] != nil {
					continue
				}
				own, cancel := context.WithCancel(ctx)
				done := make(chan struct{})
				cancels[id] = func() { cancel(); <-done }
				supervisors.Go(func() error {
					defer cancel()
					defer close(done)
					return svc.sup.Supervise(own, id,
						func() (supervisor.Replica, error) { return svc.openReplica(own, id) },
						func(accepted bool) error { return svc.forceNewSwarm(own, id, accepted) })
				})
			}
		}
		select {
		case <-viewed:
		case <-ctx.Done():
		}
	}
	return supervisors.Wait()
}
