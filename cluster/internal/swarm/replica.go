package swarm

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
)

// Replica is this node's copy of one swarm.
type Replica struct {
	svc   *Service
	id    ident.SwarmID
	store *mailstore.Store
	fsm   *FSM
	group *consensus.Group
	// of requests on their way through the log
	signatures *mailstore.Signatures

	mu            sync.Mutex
	leadership    chan struct{}    // not nil while this replica leads and may serve; closed when it no longer does
	changed       notify.Broadcast // fired when reign or the leader changes
	watches       map[*leaderWatch]struct{}
	done          chan struct{}         // closed when work ends
	damage        chan error            // holds what the replica met in its own files
	swarmFull     atomic.Bool           // as the leader: too few replicas have room for more
	filesFull     atomic.Bool           // as the leader: too few have room for more files
	caughtUp      atomic.Bool           // it has caught up since it was opened
	probed        atomic.Uint64         // the commit index at which checkBeforeSnapshot passed
	quorum        atomic.Int32          // as the leader: a majority of the voters
	leftoverSince time.Time             // as the leader: since when it has rows that moved away; zero: it has none
	stalled       atomic.Pointer[stall] // as the leader: why slots do not come; nil: they do, or none shall
}

// openReplica starts the node's replica of a swarm, and founds the swarm if it is a new one.
func (svc *Service) openReplica(ctx context.Context, id ident.SwarmID) (*Replica, error) {
	d, _ := svc.view.Current()
	w, ok := d.Swarm(id)
	if !ok {
		return nil, fault.New(fault.Unavailable, "open replica of swarm "+id.String(), "it is not listed")
	}
	k, err := svc.sup.PrepareOpen(id)
	if err != nil {
		return nil, err
	}
	r := &Replica{svc: svc, id: id, signatures: new(mailstore.Signatures), damage: make(chan error, 1),
		watches: make(map[*leaderWatch]struct{}), done: make(chan struct{})}
	if r.store, err = svc.openStore(id, mailstore.Options{OnFatal: r.Fail, Signatures: r.signatures}); err != nil {
		return nil, err
	}
	r.fsm = NewFSM(r.store, svc.now)
	self := svc.sup.ServerID(id)
	r.group, err = consensus.Open(consensus.Config{
		Group: id, Self: self, Dir: svc.sup.RaftDir(id), FSM: r.fsm,
		Validator: &validator{svc: svc, id: id, store: r.store, signatures: r.signatures}, RetainBytes: svc.cfg.RetainBytes,
		CheckInterval: svc.cfg.CheckInterval,
		Mux:           svc.mux, WALSegmentBytes: svc.cfg.WALSegmentBytes, Logger: svc.cfg.Logger, OnFatal: r.Fail,
		Disk:  svc.disk,
		Wrote: k.Wrote, OnWrite: func() error { return svc.sup.RecordWrite(id) },
		Required: svc.sup.RequiredAtOpen(ctx, k),
	})
	if err == nil && w.Config == 1 && self.Incarnation == 0 {
		// A replica that lost its data must not found the swarm again: it waits until the leader adds its new
		// name.
		err = r.group.Bootstrap(founders(d, w))
		if err != nil {
			r.group.Crash()
		}
	}
	if err != nil {
		_ = r.store.Close()
		return nil, err
	}
	svc.mu.Lock()
	running := !svc.closed
	if running {
		svc.replicas[id] = r
	}
	svc.mu.Unlock()
	if !running {
		r.Crash()
		return nil, supervisor.ErrStopping("open replica of swarm " + id.String())
	}
	svc.cfg.Changed.Fire()
	return r, nil
}

// openStore opens the mailboxes of a replica. A damaged store is made anew: the replica fills it from its own
// snapshot and log, and if they do not reach back far enough it is rebuilt as a whole.
func (svc *Service) openStore(id ident.SwarmID, o mailstore.Options) (*mailstore.Store, error) {
	dir := filepath.Join(svc.sup.ReplicaDir(id), "mail")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fault.Wrap(fault.Internal, "open replica of swarm "+id.String(), err)
	}
	o.Disk, o.Budget = svc.disk, &svc.memtables
	store, err := mailstore.Open(dir, o)
	if !errors.Is(err, fault.Corrupt) {
		return store, err
	}
	svc.cfg.Logger.Error("mailboxes are damaged, and are made anew from the log", "swarm", id, "err", err)
	svc.sup.SetDegraded(id, "its mailboxes here were damaged and are made anew from its log: "+err.Error())
	if err := mailstore.Discard(dir); err != nil {
		return nil, err
	}
	return mailstore.Open(dir, o)
}

// Fail takes an error that the replica's log or store met. A failed write ends the node.
func (r *Replica) Fail(err error) {
	if supervisor.IsFatal(err) {
		r.svc.cfg.OnFatal(err)
		return
	}
	r.closeFor(err)
}

// closeFor asks the supervisor to close the replica because of err.
func (r *Replica) closeFor(err error) {
	select {
	case r.damage <- err:
	default: // it is being closed for an earlier one
	}
}

// ID returns the replica's swarm.
func (r *Replica) ID() ident.SwarmID { return r.id }

// Store returns the replica's mailboxes.
func (r *Replica) Store() *mailstore.Store { return r.store }

func (r *Replica) Raft() *consensus.Group { return r.group }

func (r *Replica) CaughtUp() bool { return r.caughtUp.Load() }

func (r *Replica) Failed() <-chan error { return r.damage }

// founders lists the servers of a new swarm, its first leader first: leaders are dealt out so that no node
// has more than its share.
func founders(d *directory.Directory, w *directory.Swarm) []consensus.Server {
	leads := make(map[ident.NodeID]int)
	var first ident.NodeID
	for i := range d.Swarms {
		s := &d.Swarms[i]
		best := s.Replicas[0]
		for _, id := range s.Replicas {
			if leads[id] < leads[best] {
				best = id
			}
		}
		leads[best]++
		if s.ID == w.ID {
			first = best
		}
	}
	var servers []consensus.Server
	for _, id := range w.Replicas {
		e, _ := d.Node(id) // the directory lists every replica
		s := consensus.Server{ID: consensus.ServerID{Node: id,
			Incarnation: e.ReplicaIncarnation(w.ID)}}
		if id == first {
			servers = append([]consensus.Server{s}, servers...)
		} else {
			servers = append(servers, s)
		}
	}
	return servers
}

// Run does the leader's duties whenever this replica leads. It ends with ctx.
func (r *Replica) Run(ctx context.Context) {
	defer close(r.done)
	defer r.setLeadership(nil)
	var others sync.WaitGroup
	defer others.Wait()
	others.Go(func() { r.catchUp(ctx) })
	others.Go(func() { r.reportDigests(ctx) })
	for ctx.Err() == nil {
		changes, diskChanges := r.group.LeaderChanges(), r.svc.disk.Changes()
		if r.group.IsLeader() {
			r.lead(ctx, changes)
			r.setLeadership(nil)
		} else {
			r.setLeadership(nil) // wakes those who wait to learn who leads
		}
		select {
		case <-changes:
		case <-diskChanges:
		case <-supervisor.StillLeads(r.group):
		case <-ctx.Done():
		}
	}
}

// Crash stops the replica as a kill would.
func (r *Replica) Crash() {
	r.svc.mu.Lock()
	if r.svc.replicas[r.id] == r {
		delete(r.svc.replicas, r.id)
	}
	r.svc.mu.Unlock()
	r.group.Crash()
	_ = r.store.Crash() // frees the file for whoever opens it next
}

// close stops the replica gracefully.
func (r *Replica) close() error {
	err := r.group.Close()
	if e := r.store.Close(); err == nil {
		err = e
	}
	return err
}
