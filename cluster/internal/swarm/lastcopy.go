package swarm

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/internal/fault"
)

// OpenLastCopy returns everything that a replica without a leader has, in the format of a snapshot. It replays the
// log into a store of its own, because the replica applies nothing until a leader commits it.
//
// Errors: Unavailable, Corrupt, and those of the disk.
func (r *Replica) OpenLastCopy() (sum consensus.Sum, _ io.ReadCloser, err error) {
	op := "read the copy of swarm " + r.id.String()
	c := new(lastCopy)
	if c.dir, err = os.MkdirTemp(r.svc.sup.ReplicaDir(r.id), lastCopyDir); err != nil {
		return sum, nil, fault.Wrap(fault.Internal, op, err)
	}
	defer func() {
		if err != nil {
			_ = c.Close()
		}
	}()
	if c.store, err = r.store.Clone(c.dir); err != nil {
		return sum, nil, err
	}
	sum, c.ReadCloser, err = consensus.ExportLog(consensus.Config{Group: r.id, Dir: r.svc.sup.RaftDir(r.id),
		FSM: NewFSM(c.store, r.svc.now), Logger: r.svc.cfg.Logger})
	if err != nil {
		return sum, nil, err
	}
	if sum.Index == 0 {
		return sum, nil, fault.New(fault.Unavailable, op, "it is empty")
	}
	return sum, c, nil
}

// lastCopyDir is the prefix of the directories of OpenLastCopy.
const lastCopyDir = "last-copy"

// lastCopy reads a state from a temporary store.
type lastCopy struct {
	io.ReadCloser
	store *mailstore.Store
	dir   string
}

// Close deletes the store.
func (c *lastCopy) Close() (err error) {
	if c.ReadCloser != nil {
		err = c.ReadCloser.Close()
	}
	if c.store != nil {
		err = errors.Join(err, c.store.Crash())
	}
	return errors.Join(err, os.RemoveAll(c.dir))
}

// removeLastCopies deletes the temporary stores that a crash has left in a replica's directory.
func removeLastCopies(dir string) (err error) {
	names, _ := fs.Glob(os.DirFS(dir), lastCopyDir+"*") // fails only for a malformed pattern
	for _, name := range names {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, name)))
	}
	return err
}
