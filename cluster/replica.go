package cluster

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
	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
	"github.com/starling-swarm/starling/internal/wire"
)

// Timers of a swarm's leader.
const (
	expireEvery = 5 * time.Second // how often a leader looks for what is due
	expireBatch = 1000            // rows that one Expire command removes
	// propagationLimit is how long a leader waits for those who answer to know a directory before it goes by it, and
	// propagationTimeout for an answer.
	propagationLimit   = 2 * time.Second
	propagationTimeout = 200 * time.Millisecond
	// membersPause is between two steps of a change of members.
	membersPause = 500 * time.Millisecond
)

// replica is this node's copy of one swarm.
type replica struct {
	n     *Node
	id    ident.SwarmID
	store *mailstore.Store
	fsm   *swarmFSM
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
func (n *Node) openReplica(ctx context.Context, id ident.SwarmID) (*replica, error) {
	d, _ := n.view.Current()
	w, ok := d.Swarm(id)
	if !ok {
		return nil, fault.New(fault.Unavailable, "open replica of swarm "+id.String(), "it is not listed")
	}
	k, err := n.sup.PrepareOpen(id)
	if err != nil {
		return nil, err
	}
	r := &replica{n: n, id: id, signatures: new(mailstore.Signatures), damage: make(chan error, 1),
		watches: make(map[*leaderWatch]struct{}), done: make(chan struct{})}
	if r.store, err = n.openStore(id, mailstore.Options{OnFatal: r.fail, Signatures: r.signatures}); err != nil {
		return nil, err
	}
	r.fsm = newSwarmFSM(r.store, n.now)
	self := n.sup.ServerID(id)
	r.group, err = consensus.Open(consensus.Config{
		Group: id, Self: self, Dir: n.sup.RaftDir(id), FSM: r.fsm,
		Validator: &validator{n: n, id: id, store: r.store, signatures: r.signatures}, RetainBytes: n.cfg.retainBytes,
		CheckInterval: n.cfg.tallyAge,
		Mux:           n.mux, WALSegmentBytes: n.cfg.WALSegmentBytes, Logger: n.cfg.Logger, OnFatal: r.fail,
		Disk:  n.disk,
		Wrote: k.Wrote, OnWrite: func() error { return n.sup.RecordWrite(id) },
		Required: n.sup.RequiredAtOpen(ctx, k),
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
	n.mu.Lock()
	running := n.running != nil
	if running {
		n.replicas[id] = r
	}
	n.mu.Unlock()
	if !running {
		r.Crash()
		return nil, supervisor.ErrStopping("open replica of swarm " + id.String())
	}
	n.changed.Fire()
	return r, nil
}

// openStore opens the mailboxes of a replica. A damaged store is made anew: the replica fills it from its own
// snapshot and log, and if they do not reach back far enough it is rebuilt as a whole.
func (n *Node) openStore(id ident.SwarmID, o mailstore.Options) (*mailstore.Store, error) {
	dir := filepath.Join(n.sup.ReplicaDir(id), "mail")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fault.Wrap(fault.Internal, "open replica of swarm "+id.String(), err)
	}
	o.Disk, o.Budget = n.disk, &n.memtables
	store, err := mailstore.Open(dir, o)
	if !errors.Is(err, fault.Corrupt) {
		return store, err
	}
	n.cfg.Logger.Error("mailboxes are damaged, and are made anew from the log", "swarm", id, "err", err)
	n.sup.SetDegraded(id, "its mailboxes here were damaged and are made anew from its log: "+err.Error())
	if err := mailstore.Discard(dir); err != nil {
		return nil, err
	}
	return mailstore.Open(dir, o)
}

// fail takes an error that the replica's log or store met. A failed write ends the node.
func (r *replica) fail(err error) {
	if supervisor.IsFatal(err) {
		r.n.fail(err)
		return
	}
	r.closeFor(err)
}

// closeFor asks the supervisor to close the replica because of err.
func (r *replica) closeFor(err error) {
	select {
	case r.damage <- err:
	default: // it is being closed for an earlier one
	}
}

func (r *replica) Raft() *consensus.Group { return r.group }

func (r *replica) CaughtUp() bool { return r.caughtUp.Load() }

func (r *replica) Failed() <-chan error { return r.damage }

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
func (r *replica) Run(ctx context.Context) {
	defer close(r.done)
	defer r.setLeadership(nil)
	var others sync.WaitGroup
	defer others.Wait()
	others.Go(func() { r.catchUp(ctx) })
	others.Go(func() { r.reportDigests(ctx) })
	for ctx.Err() == nil {
		changes, diskChanges := r.group.LeaderChanges(), r.n.disk.Changes()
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

// catchUp returns once the replica leads, or has all that its leader had when it was asked: until then the
// node is not ready.
func (r *replica) catchUp(ctx context.Context) {
	var target uint64
	var by ident.NodeID // who said so
	for ctx.Err() == nil {
		leadership, leader, known, changed := r.role()
		if known && leadership == nil && leader != by {
			limited, cancel := context.WithTimeout(ctx, peers.Timeout)
			a := r.n.peers.Ask(limited, []ident.NodeID{leader}, wire.Peer.BriefStatus)[leader]
			cancel()
			if applied, ok := peers.AppliedIn(a, r.id); ok {
				target, by = applied, leader
			}
		}
		if applied, _ := r.store.Applied(); leadership != nil || known && leader == by && applied >= target {
			r.caughtUp.Store(true)
			r.n.changed.Fire()
			return
		}
		retry.Wait(ctx, changed, retryPause)
	}
}

// setLeadership records whether this replica serves as leader, and tells everyone who waits.
func (r *replica) setLeadership(leadership chan struct{}) {
	defer r.n.changed.Fire()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.leadership != nil && r.leadership != leadership {
		close(r.leadership)
	}
	r.leadership = leadership
	r.changed.Fire()
	leader, known := r.group.Leader()
	for w := range r.watches {
		if known && leader != w.leader {
			close(w.moved)
			delete(r.watches, w)
		}
	}
}

// role returns who serves as leader: this replica (reign is not nil, and closed when it ends), or another
// node. changed is closed when the answer may be different.
func (r *replica) role() (leadership <-chan struct{}, leader ident.NodeID, known bool, changed <-chan struct{}) {
	r.mu.Lock()
	changed = r.changed.Watch()
	if r.leadership != nil {
		leadership = r.leadership
	}
	r.mu.Unlock()
	if leadership != nil {
		return leadership, r.n.id, true, changed
	}
	leader, known = r.group.Leader()
	return nil, leader, known && leader != r.n.id, changed
}

// whenMoved returns a channel that is closed when another node than leader serves as the swarm's leader.
func (r *replica) whenMoved(leader ident.NodeID) (moved <-chan struct{}, stop context.CancelFunc) {
	r.mu.Lock()
	defer r.mu.Unlock()
	w := &leaderWatch{leader: leader, moved: make(chan struct{})}
	r.watches[w] = struct{}{}
	return w.moved, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.watches, w)
	}
}

// leaderWatch waits for a leader other than the one it knows.
type leaderWatch struct {
	leader ident.NodeID
	moved  chan struct{}
}

// lead serves until leadership changes: first it brings the state machine up to date, then it opens for
// requests.
func (r *replica) lead(ctx context.Context, changes <-chan struct{}) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() { // Proposals below must not outlive the leadership that they were made in.
		select {
		case <-changes:
			cancel()
		case <-ctx.Done():
		}
	}()
	if err := r.group.Barrier(ctx); err != nil {
		return
	}
	// The first command of a swarm sets its clock, which never goes back.
	if err := r.n.clock.Wait(ctx, r.store.Clock() == 0); err != nil {
		r.n.cfg.Logger.Warn("swarm is not served", "swarm", r.id, "err", err)
		return
	}
	// A new leader cannot tell whether a voter was restored from a copy, so it always raises the floor.
	if r.store.Clock() > 0 {
		if err := r.raiseFloor(ctx); err != nil {
			r.n.cfg.Logger.Warn("swarm is not served", "swarm", r.id, "err", err)
			return
		}
	}
	r.countQuorum()
	if err := r.configure(ctx); err != nil {
		r.n.cfg.Logger.Warn("swarm is not configured", "swarm", r.id, "err", err)
		return
	}
	if !r.group.IsLeader() {
		return
	}
	if _, err := r.expire(ctx); err != nil && ctx.Err() == nil { // its clock stood still since the last command
		r.n.cfg.Logger.Warn("expired mail is not removed", "swarm", r.id, "err", err)
	}
	leadership := make(chan struct{})
	r.setLeadership(leadership)
	var room sync.WaitGroup
	defer room.Wait()
	defer cancel()
	room.Go(func() { r.watchCapacity(ctx) })
	room.Go(func() { r.followDirectory(ctx) })
	room.Go(func() { r.importSlots(ctx) })
	tick := time.NewTicker(expireEvery)
	defer tick.Stop()
	for ticks := 1; ; ticks++ {
		if ticks%balanceEvery == 0 && r.balanceLeadership(ctx) {
			return
		}
		viewed := r.n.view.Changes()
		for left := true; left && ctx.Err() == nil; {
			var err error
			if left, err = r.expire(ctx); err != nil && ctx.Err() == nil {
				r.n.cfg.Logger.Warn("expired mail is not removed", "swarm", r.id, "err", err)
			}
		}
		if err := r.group.CheckConsistency(ctx); err != nil && ctx.Err() == nil {
			r.n.cfg.Logger.Warn("replicas are not compared", "swarm", r.id, "err", err)
		}
		more, err := r.changeMembers(ctx)
		r.countQuorum()
		if err != nil && ctx.Err() == nil {
			r.n.cfg.Logger.Warn("members of the swarm are not changed", "swarm", r.id, "err", err)
		}
		if err := r.tidy(ctx); err != nil && ctx.Err() == nil {
			r.n.cfg.Logger.Warn("slots that moved away are not removed", "swarm", r.id, "err", err)
		}
		soon := (<-chan time.Time)(nil)
		if more {
			soon = time.After(membersPause)
		}
		select {
		case <-viewed:
		case <-tick.C:
			if r.n.sup.YieldIfClockWrong(ctx, r.group) {
				return
			}
		case <-soon:
		case <-leadership: // the disk hung, see watchDisk
			return
		case <-ctx.Done():
			return
		}
	}
}

// countQuorum updates r.quorum. After AcceptCopy a swarm has fewer voters than the directory lists replicas.
func (r *replica) countQuorum() { r.quorum.Store(int32(len(supervisor.Voters(r.group))/2 + 1)) }

// followDirectory follows the directory beside all other duties: slots that move wait for it.
func (r *replica) followDirectory(ctx context.Context) {
	for ctx.Err() == nil {
		viewed := r.n.view.Changes()
		pause := retry.UntilNext(expireEvery)
		if err := r.configure(ctx); err != nil && ctx.Err() == nil {
			r.n.cfg.Logger.Warn("swarm is not configured", "swarm", r.id, "err", err)
			pause = membersPause
		}
		retry.Wait(ctx, viewed, pause)
	}
}

// configure proposes what the directory says of this swarm, if the state machine has something else.
func (r *replica) configure(ctx context.Context) error {
	d, _ := r.n.view.Current()
	w, ok := d.Swarm(r.id)
	if !ok {
		return nil // it was merged into another, and ends
	}
	want, err := configOf(d, r.id)
	if err != nil {
		return err
	}
	have := r.store.Config()
	want.Number = have.Number + 1
	if have.Number > 0 && have.Says(&want) || have.DirectoryVersion > d.Version {
		return nil
	}
	// Who does not know the directory would refuse what follows from it, and hold up the swarm.
	for began := time.Now(); time.Since(began) < propagationLimit && ctx.Err() == nil; retry.Wait(ctx, nil, copyPause) {
		asked, cancel := context.WithTimeout(ctx, propagationTimeout)
		all := r.n.peers.AllHaveVersion(asked, w.Members(), d.Version)
		cancel()
		if all {
			break
		}
	}
	_, err = r.propose(ctx, func(s statemachine.Stamp) statemachine.Command { want.Stamp = s; return &want })
	return err
}

// expire removes what is due, and reports whether there is more: no entry of the log may hold up the requests
// behind it for long.
func (r *replica) expire(ctx context.Context) (more bool, err error) {
	now := unixms.Of(r.n.now())
	if due, any := r.store.NextExpiry(); !any || due > now {
		return false, nil
	}
	res, err := r.propose(ctx, func(s statemachine.Stamp) statemachine.Command {
		return &statemachine.Expire{Stamp: s, UpTo: now, Max: expireBatch}
	})
	return err == nil && res.More, err
}

// stamp is what this replica puts on a command that it proposes.
func (r *replica) stamp() statemachine.Stamp {
	now := unixms.Of(r.n.now())
	_, known := r.n.clock.Offset()
	return statemachine.Stamp{Time: now, Clock: r.fsm.pace.Limit(now, known)}
}

// propose stamps and replicates a command; this replica must lead.
func (r *replica) propose(ctx context.Context,
	make func(statemachine.Stamp) statemachine.Command) (statemachine.Result, error) {
	command := statemachine.EncodeCommand(make(r.stamp()))
	if _, err := r.signatures.Check(command); err != nil { // no other replica would append it
		return statemachine.Result{}, err
	}
	out, err := r.group.Propose(ctx, command)
	if err != nil {
		return statemachine.Result{}, err
	}
	res, ok := out.(statemachine.Result)
	if !ok {
		return res, fault.New(fault.Internal, "propose to swarm "+r.id.String(), "result is a %T", out)
	}
	if res.Err != nil && res.Err.Kind == fault.Corrupt { // committed, and lost on this replica alone
		return res, fault.Wrap(fault.Unavailable, "propose to swarm "+r.id.String(), consensus.ErrOutcomeUnknown)
	}
	if res.Err != nil {
		return res, res.Err
	}
	return res, nil
}

// Crash stops the replica as a kill would.
func (r *replica) Crash() {
	r.n.mu.Lock()
	if r.n.replicas[r.id] == r {
		delete(r.n.replicas, r.id)
	}
	r.n.mu.Unlock()
	r.group.Crash()
	_ = r.store.Crash() // frees the file for whoever opens it next
}

// close stops the replica gracefully.
func (r *replica) close() error {
	err := r.group.Close()
	if e := r.store.Close(); err == nil {
		err = e
	}
	return err
}
