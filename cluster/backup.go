package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/dirview"
	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
	"github.com/starling-swarm/starling/internal/wire"
)

// A backup consists of Raft snapshots, which outlast later ones while they are read: a slow reader delays no
// writes. Each is taken after the backup began, so it has every write that was acknowledged before. A swarm without a majority,
// or whose disks are full, can take none. The backup then has the store and the log of its best replica.

// Permit is an admin key's authorization for one node to read all swarms. If none were required, any node
// could read mailboxes that it does not host.
type Permit = wire.Permit

const (
	labelPermit = "starling/v1/backup-permit\x00"
	permitLife  = time.Hour
	// backupPatience is how long a backup waits for a leader, or for slots to stop moving.
	backupPatience = 30 * time.Second
	backupPoll     = 100 * time.Millisecond
)

func permitBytes(cluster ident.ClusterID, node ident.NodeID, at unixms.Time) []byte {
	return binary.BigEndian.AppendUint64(slices.Concat([]byte(labelPermit), cluster[:], node[:]), uint64(at))
}

// SignPermit permits node to make a backup within an hour.
func SignPermit(admin private.SigningKey, cluster ident.ClusterID, node ident.NodeID, now time.Time) Permit {
	sig := admin.Sign(permitBytes(cluster, node, unixms.Of(now)))
	return Permit{SignedAt: unixms.Of(now), Signature: sig[:]}
}

func (n *Node) checkPermit(from ident.NodeID, p Permit) error {
	admins := n.view.Admins()
	if !admins.AnySigned(permitBytes(admins.Cluster, from, p.SignedAt), p.Signature) {
		return fault.New(fault.Denied, "back up", "the request %s", admins.NotAdmin())
	}
	if n.now().Sub(p.SignedAt.Time()).Abs() > permitLife {
		return fault.New(fault.Denied, "back up", "the request is more than an hour old: check the clocks")
	}
	return nil
}

// Backup is the state of a whole cluster, open for reading.
type Backup struct {
	Directory *directory.Signed
	Roster    *admission.Roster
	Swarms    []SwarmSnapshot
	Behind    []ident.SwarmID // swarms without a working majority, whose copy may lack acknowledged writes

	closers []func()
}

// SwarmSnapshot is the state of one swarm. The reader of State must check it against Digest.
type SwarmSnapshot struct {
	ID     ident.SwarmID
	Size   int64
	Digest [32]byte // SHA-256
	State  io.Reader
}

// add adds the state of a swarm.
func (b *Backup) add(id ident.SwarmID, sum wire.SnapshotStatus, state io.Reader, release func()) {
	b.Swarms = append(b.Swarms, SwarmSnapshot{id, int64(sum.Size), sum.Digest, state})
	b.closers = append(b.closers, release)
}

// Close releases the snapshots.
func (b *Backup) Close() {
	for _, c := range b.closers {
		c()
	}
}

// OpenBackup makes every swarm take a snapshot, and opens them. They can be read until ctx ends or the Backup
// is closed. Errors: Denied (the permit), Unavailable (no copy of a swarm can be read, or slots keep moving), Invalid
// with fault.ErrVersion.
func (n *Node) OpenBackup(ctx context.Context, p Permit) (*Backup, error) {
	if err := errors.Join(n.checkPermit(n.id, p), n.view.RequireProtocol("backups", directory.BackupProtocol)); err != nil {
		return nil, err
	}
	for began := time.Now(); ; {
		b := new(Backup)
		err := n.openBackup(ctx, p, b)
		if err == nil {
			return b, nil
		}
		b.Close()
		if fault.KindOf(err) != fault.Unavailable || time.Since(began) > backupPatience ||
			retry.Sleep(ctx, time.Second) != nil {
			return nil, err
		}
	}
}

func (n *Node) openBackup(ctx context.Context, p Permit, b *Backup) error {
	errMoving := fault.New(fault.Unavailable, "back up", "slots are moving between swarms: try again when "+
		"they have arrived")
	before, _ := n.view.Current()
	if before.Moving != nil || len(before.Swarms) == 0 {
		return errMoving
	}
	for i := range before.Swarms {
		if err := n.addSwarm(ctx, p, &before.Swarms[i], b); err != nil {
			return fault.Wrap(fault.KindOf(err), "back up swarm "+before.Swarms[i].ID.String(), err)
		}
	}
	// A swarm may have acted on a directory that this node has not received yet.
	asking, cancel := context.WithTimeout(ctx, peers.Timeout)
	defer cancel()
	answers := n.peers.Ask(asking, dirview.ActiveNodes(before), wire.Peer.BriefStatus)
	fetching, end := context.WithTimeout(ctx, wire.PartTimeout)
	defer end()
	n.peers.FetchNewer(fetching, answers)
	after, signed := n.view.Current()
	if after.Moving != nil || !slices.Equal(before.Slots, after.Slots) ||
		len(before.Swarms) != len(after.Swarms) {
		return errMoving
	}
	n.dir.SyncRoster(ctx)
	b.Directory, b.Roster = signed, n.dir.Roster()
	return nil
}

// addSwarm has a swarm's leader take a snapshot. It opens this node's copy if there is one, and otherwise the
// leader's once another replica has the same.
func (n *Node) addSwarm(ctx context.Context, p Permit, w *directory.Swarm, b *Backup) error {
	asking, cancel := context.WithTimeout(ctx, peers.Timeout)
	defer cancel()
	answers := n.peers.Ask(asking, w.Members(), wire.Peer.BriefStatus)
	answers[n.id] = n.briefStatus()
	isFull := func(node ident.NodeID) bool {
		g, _ := peers.GroupIn(answers[node], w.ID)
		return g.Full
	}
	working := 0
	for _, node := range w.Replicas {
		if g, _ := peers.GroupIn(answers[node], w.ID); g.Last > 0 && !g.Full {
			working++
		}
	}
	status, local := groupStatus(w.ID, w.Members(), answers), n.swarms.Replica(w.ID)
	leader := status.Leader
	switch {
	case working <= len(w.Replicas)/2 && (leader.IsZero() || slices.ContainsFunc(w.Replicas, isFull)):
		return n.addBestCopy(ctx, p, w, status, b)
	case local != nil && local.Raft().IsLeader():
		return n.addOwn(ctx, p, w.ID, false, b)
	case leader.IsZero():
		return fault.New(fault.Unavailable, "", "it has no leader")
	}
	peer, err := n.peers.Peer(leader)
	if err != nil {
		return err
	}
	stream, end := context.WithCancel(ctx)
	b.closers = append(b.closers, end)
	began := time.Now()
	sum, remote, err := peer.Backup(stream, w.ID, p, false)
	if err != nil {
		return err
	}
	// The other replicas may be a few times as slow as the leader.
	for until := time.Now().Add(backupPatience + 3*time.Since(began)); time.Now().Before(until); {
		if local != nil && local.Raft().Snapshot().Index >= sum.Index {
			if own, r, err := local.Raft().OpenSnapshot(ctx); err == nil {
				end()
				b.add(w.ID, wire.SnapshotStatus(own), r, func() { _ = r.Close() })
				return nil
			}
		}
		if (local == nil || !local.CaughtUp() || isFull(n.id)) && n.confirmed(w, leader, sum) {
			b.add(w.ID, sum, remote, end)
			return nil
		}
		if err := retry.Sleep(ctx, backupPoll); err != nil {
			return err
		}
	}
	return fault.New(fault.Unavailable, "", "no other replica confirms the snapshot of node %s",
		leader.Short())
}

// addBestCopy adds a replica of a swarm that cannot take a snapshot. This node's own has all acknowledged writes if it
// could win an election. Nothing confirms any other.
func (n *Node) addBestCopy(ctx context.Context, p Permit, w *directory.Swarm, status SwarmStatus, b *Backup) error {
	if err := n.askLastTerms(ctx, &status); err != nil {
		return err
	}
	own, votes := status.replica(n.id).end(), 0
	for _, node := range w.Replicas {
		if r := status.replica(node); r.Last > 0 && !own.Before(r.end()) {
			votes++
		}
	}
	// Of two replicas, each has acknowledged every write.
	pair := len(w.Members()) == 2 && len(w.Replicas) == 2 && votes == 1 && !n.sup.IsDegraded(w.ID) &&
		!slices.ContainsFunc(status.Replicas, func(r ReplicaStatus) bool { return r.Last == 0 || r.Applied > own.Index })
	if votes > len(w.Replicas)/2 || pair {
		return n.addOwn(ctx, p, w.ID, true, b)
	}
	best := status.bestCopy()
	if best.Last == 0 {
		return fault.New(fault.Unavailable, "", "no node that answers has a copy of it")
	}
	b.Behind = append(b.Behind, w.ID)
	if best.Node == n.id {
		return n.addOwn(ctx, p, w.ID, true, b)
	}
	peer, err := n.peers.Peer(best.Node)
	if err != nil {
		return err
	}
	stream, end := context.WithCancel(ctx)
	sum, state, err := peer.Backup(stream, w.ID, p, true)
	if err != nil {
		end()
		return err
	}
	b.add(w.ID, sum, state, end)
	return nil
}

// confirmed reports whether a replica other than the leader has the snapshot sum, or there is only one replica.
func (n *Node) confirmed(w *directory.Swarm, leader ident.NodeID, sum wire.SnapshotStatus) bool {
	for _, g := range n.sup.AskForDigests(w.ID, w.Replicas, leader, sum.Index) {
		if g.Snapshot != nil && *g.Snapshot == sum {
			return true
		}
	}
	return len(w.Replicas) == 1
}

// addOwn adds the result of openState.
func (n *Node) addOwn(ctx context.Context, p Permit, id ident.SwarmID, ownCopy bool, b *Backup) error {
	sum, state, err := n.openState(ctx, n.id, id, p, ownCopy)
	if err == nil {
		b.add(id, sum, state, func() { _ = state.Close() })
	}
	return err
}

// openState takes and opens a snapshot of a swarm that this node leads. With ownCopy, or if the swarm has no leader, it
// opens this node's copy.
func (n *Node) openState(ctx context.Context, from ident.NodeID, id ident.SwarmID,
	p Permit, ownCopy bool) (wire.SnapshotStatus, io.ReadCloser, error) {
	err := n.checkPermit(from, p)
	r := n.swarms.Replica(id)
	if err == nil && r == nil {
		err = fault.New(fault.Unavailable, "take snapshot", "this node has no replica")
	}
	if err != nil {
		return wire.SnapshotStatus{}, nil, err
	}
	if _, led := r.Raft().Leader(); !led || ownCopy {
		sum, state, err := r.OpenCopy()
		return wire.SnapshotStatus(sum), state, err
	}
	if err := r.Raft().Barrier(ctx); err != nil {
		return wire.SnapshotStatus{}, nil, err
	}
	acknowledged, _ := r.Store().Applied()
	if err := r.Raft().TakeSnapshot(ctx); err != nil {
		if from == n.id && ctx.Err() == nil { // its outline may not fit on the disk
			return n.openState(ctx, from, id, p, true)
		}
		return wire.SnapshotStatus{}, nil, fault.Wrap(fault.Unavailable, "take snapshot", err)
	}
	if r.Raft().Snapshot().Index < acknowledged {
		return wire.SnapshotStatus{}, nil, fault.New(fault.Unavailable, "take snapshot",
			"it is not written yet")
	}
	sum, state, err := r.Raft().OpenSnapshot(ctx)
	return wire.SnapshotStatus(sum), state, err
}
