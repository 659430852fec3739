package supervisor

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

// An attempt to open a damaged replica may read all its files, which wears out a failing disk. It is therefore repeated only
// when its result may differ.

const (
	// Without a sign of change, the delay between two attempts doubles within these bounds.
	minBlindPause, maxBlindPause = 10 * time.Minute, 24 * time.Hour
	probeBytes                   = 4096
)

// attempts remembers why a replica could not be opened, and under which conditions.
type attempts struct {
	sv    *Supervisor
	group ident.SwarmID

	damage     error    // of the last attempt; nil: the next is not delayed
	files      [32]byte // see filesOf; before it
	others     string   // see othersOf; after it, so that a start waits for no node
	at         time.Time
	blindPause time.Duration

	probed     int64         // bytes of the unreadable file that have been read since
	probePause time.Duration // grows, because reads may fail at random
}

func (a *attempts) reset() { *a = attempts{sv: a.sv, group: a.group} }

// open calls open, or returns the damage that it would find again.
func (a *attempts) open(open func() (Replica, error)) (Replica, error) {
	files := a.sv.filesOf(a.group)
	if a.damage != nil {
		switch waited := time.Since(a.at); {
		case files != a.files || a.sv.othersOf(a.group) != a.others:
		case waited >= max(a.blindPause, minBlindPause):
			a.blindPause = retry.Double(a.blindPause, 2*minBlindPause, maxBlindPause)
		case waited >= a.probePause && a.isReadableAgain():
			a.probePause = retry.Double(a.probePause, maxOpenPause, maxBlindPause)
		default:
			return nil, a.damage
		}
	}
	r, err := open()
	if !isDamage(err) {
		a.reset()
		return r, err
	}
	a.damage = err
	a.files = files
	a.others = a.sv.othersOf(a.group)
	a.at = time.Now()
	a.probed = 0
	return nil, err
}

// isReadableAgain reports whether the damage was an I/O error, and its file can now be read to the end. It continues at the block
// that failed.
func (a *attempts) isReadableAgain() bool {
	failed, ok := errors.AsType[*fs.PathError](a.damage)
	if !ok {
		return false
	}
	f, err := os.Open(failed.Path)
	if err != nil {
		return false
	}
	defer f.Close()
	for block := make([]byte, probeBytes); ; a.probed += probeBytes {
		if _, err := f.ReadAt(block, a.probed); err != nil {
			return errors.Is(err, io.EOF)
		}
	}
}

// filesOf returns a hash of a replica's record, the attributes of its files and the space for them. It reads no file.
func (sv *Supervisor) filesOf(group ident.SwarmID) [32]byte {
	h := sha256.New()
	k, _ := sv.meta.Get(group)
	fmt.Fprintln(h, k, sv.cfg.Disk.Room().Level)
	hashFiles(h, sv.ReplicaDir(group), maxDepth)
	return [32]byte(h.Sum(nil))
}

// othersOf describes the replicas from which that of a group could be repaired.
func (sv *Supervisor) othersOf(group ident.SwarmID) (state string) {
	replicas := sv.replicasOf(group)
	others := sv.cfg.Peers.GroupStatuses(statusGroup(group), replicas, sv.cfg.Self, wire.Peer.BriefStatus)
	for _, node := range replicas {
		state += fmt.Sprintln(node, others[node].Intact(), others[node].Stopped)
	}
	return state
}

// maxDepth covers a replica's directories, and ends a loop of symbolic links.
const maxDepth = 4

// hashFiles writes the attributes of the files below a path. It follows symbolic links, which may lead to another disk.
func hashFiles(h io.Writer, path string, depth int) {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		fmt.Fprintln(h, err)
	case !info.IsDir():
		fmt.Fprintln(h, path, info.Size(), info.Mode(), info.ModTime().UnixNano(), changeTime(info))
	case depth > 0:
		entries, err := os.ReadDir(path)
		fmt.Fprintln(h, path, err)
		for _, e := range entries {
			hashFiles(h, filepath.Join(path, e.Name()), depth-1)
		}
	}
}
