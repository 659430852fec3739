package swarm

import (
	"context"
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
	Aside                             bool   // the copy was set aside as damaged
	Damage                            string // the known damage
	Term, Entry, Mailboxes, Envelopes uint64
}

// Accept asks the supervisor to make this replica the only member of its swarm. It reports false if the
// replica is being closed for another reason.
func (r *Replica) Accept() bool { return r.closeFor(supervisor.ErrAccepted) }

// CopyOf describes this node's open or stopped replica of a swarm or, during a rebuild, its damaged copy.
// Errors: Corrupt (there is none), Unavailable.
func (svc *Service) CopyOf(id ident.SwarmID) (*Copy, error) {
	op := "accept copy of swarm " + id.String()
	k, _ := svc.sup.Meta().Get(id)
	r, why, aside := svc.Replica(id), svc.sup.Stopped(id), svc.sup.LastDamagedCopy(id)
	switch {
	case r == nil && why == nil:
		return nil, fault.New(fault.Unavailable, op, "its replica is not open")
	case k.Rebuilding() && aside != "":
		c := closedCopy(aside)
		c.Aside = true
		return c, nil
	case r == nil:
		c := closedCopy(svc.sup.ReplicaDir(id))
		c.Damage = why.Error()
		return c, nil
	}
	last := r.group.LastPosition()
	if k.Rebuilding() && last.Index == 0 {
		return nil, fault.New(fault.Corrupt, op, "this node has no copy of it")
	}
	st, err := r.store.Stats()
	c := &Copy{Term: last.Term, Entry: last.Index, Mailboxes: st.Mailboxes, Envelopes: st.Envelopes}
	if files := r.store.Healing(); files != "" {
		c.Damage = "other replicas have yet to supply records of " + files
	}
	return c, err
}

// closedCopy describes the readable part of the replica in dir.
func closedCopy(dir string) *Copy {
	raft := filepath.Join(dir, "raft")
	applied, term, st, err := mailstore.Inspect(supervisor.MailDirOf(raft))
	if err != nil {
		_, applied = consensus.NewestKept(raft) // its snapshot may be enough
	}
	log := consensus.RemainsOf(raft)
	last, _ := log.Reach(applied)
	return &Copy{Term: max(term, log.Term(last)), Entry: last, Mailboxes: st.Mailboxes, Envelopes: st.Envelopes}
}

// forceNewSwarm restarts a swarm from this node's closed copy. The replica that opens next is the only
// member, and adds the others. Unless the operator has accepted it, no unreadable file is given up.
func (svc *Service) forceNewSwarm(ctx context.Context, id ident.SwarmID, accepted bool) (err error) {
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
		k.Voter = true // so that it is not taken for an unfinished rebuild
		if err := svc.sup.Meta().Put(k); err != nil {
			return err
		}
	}
	may := mailstore.Sources{LastCopy: accepted || svc.sup.IsLastCopy(id), Accepted: accepted}
	store, err := svc.openStore(ctx, id, mailstore.Options{Exists: true}, may)
	if errors.Is(err, fault.Corrupt) && accepted {
		return fault.New(fault.Corrupt, op, "too little is left of it: put its files back, accept another node's copy, "+
			"or use `swarmd backup restore`: %v", err)
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	applied, _ := store.Applied()
	if last, complete := consensus.RemainsOf(svc.sup.RaftDir(id)).Reach(applied); !complete {
		if !accepted {
			return fault.New(fault.Corrupt, op, "its log cannot be read after entry %d", last)
		}
		if err := svc.sup.ReportRollback(id, "any messages, files and other writes after "+
			store.Clock().Time().UTC().Format("2006-01-02 15:04")+" UTC may have been lost with a damaged log"); err != nil {
			return err
		}
	}
	if err := svc.sup.Meta().Put(supervisor.Record{Group: id, Times: svc.sup.LastTimes(id) + 1, Voter: true}); err != nil {
		return err
	}
	if err := consensus.ForceNewGroup(consensus.Config{Group: id, Self: svc.sup.ServerID(id), Dir: svc.sup.RaftDir(id),
		FSM: NewFSM(store, svc.now), Mux: svc.mux, WALSegmentBytes: svc.cfg.WALSegmentBytes,
		Logger: svc.cfg.Logger}); err != nil {
		return err
	}
	svc.sup.MarkAccepted()
	svc.cfg.Logger.Warn("the swarm restarts from this node's copy", "swarm", id)
	svc.cfg.Directory.Reregister()
	return svc.sup.RecordWrite(id)
}
