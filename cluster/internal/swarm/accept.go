package swarm

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/safefile"
)

// Copy describes the data that a node still has of a swarm. See cluster.Copy.
type Copy struct {
	Aside                             bool // the copy was set aside as damaged
	Term, Entry, Mailboxes, Envelopes uint64
}

// Accept asks the supervisor to make this replica the only member of its swarm. It reports false if the
// replica is being closed for another reason.
func (r *Replica) Accept() bool {
	select {
	case r.damage <- supervisor.ErrAccepted:
		return true
	default:
		return false
	}
}

// CopyOf describes this node's replica of a swarm or, during a rebuild, its damaged copy.
func (svc *Service) CopyOf(r *Replica) (*Copy, error) {
	last := r.group.LastPosition()
	store, c := r.store, &Copy{Term: last.Term, Entry: last.Index}
	if k, _ := svc.sup.Meta().Get(r.id); k.Rebuilding() {
		aside := svc.sup.LastDamagedCopy(r.id)
		if aside == "" {
			return nil, fault.New(fault.Corrupt, "accept copy of swarm "+r.id.String(),
				"this node has no copy of it")
		}
		var err error
		c.Aside = true
		if store, err = mailstore.Open(filepath.Join(aside, "mail"), mailstore.Options{}); err != nil {
			if errors.Is(err, fault.Corrupt) {
				return c, nil // its snapshots and log may be enough
			}
			return nil, err
		}
		defer store.Close()
		c.Entry, c.Term = store.Applied()
	}
	st, err := store.Stats()
	c.Mailboxes, c.Envelopes = st.Mailboxes, st.Envelopes
	return c, err
}

// forceNewSwarm restarts a swarm from this node's closed copy. The replica that opens next is the only
// member, and adds the others.
func (svc *Service) forceNewSwarm(id ident.SwarmID) error {
	op := "accept copy of swarm " + id.String()
	dir := svc.sup.ReplicaDir(id)
	k, _ := svc.sup.Meta().Get(id)
	if aside := svc.sup.LastDamagedCopy(id); k.Rebuilding() && aside != "" {
		if err := os.RemoveAll(dir); err != nil {
			return fault.Wrap(fault.Internal, op, err)
		}
		if err := safefile.Rename(aside, dir); err != nil {
			return fault.Wrap(fault.Internal, op, err)
		}
	}
	if err := svc.sup.Meta().Put(supervisor.Record{Group: id, Times: k.Times + 1, Voter: true}); err != nil {
		return err
	}
	store, err := svc.openStore(id, mailstore.Options{Thorough: true}, true)
	if err != nil {
		return err
	}
	err = consensus.ForceNewGroup(consensus.Config{Group: id, Self: svc.sup.ServerID(id),
		Dir: svc.sup.RaftDir(id),
		FSM: NewFSM(store, svc.now), Mux: svc.mux, WALSegmentBytes: svc.cfg.WALSegmentBytes,
		Logger: svc.cfg.Logger})
	if err := errors.Join(err, store.Close()); err != nil {
		return err
	}
	svc.cfg.Logger.Warn("the operator accepted this node's copy of a swarm", "swarm", id)
	svc.cfg.Directory.Reregister()
	return svc.sup.RecordWrite(id)
}
