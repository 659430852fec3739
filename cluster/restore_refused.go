package cluster

import (
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
)

// Devices refuse a cluster that was restored with an admin key that they know to be ended, or whose signers have a lower
// number than some that they have seen. Its nodes know of no change after the backup, and devices give no reason, so
// there are only signs of it.
const (
	// restoreWatch is the time after a restore for which those signs count.
	restoreWatch = 14 * 24 * time.Hour
	// refusalPatience is the time within which a device that accepts a directory sends a request.
	refusalPatience = 2 * time.Second
)

// refusals notices devices that fetch the directory of a restored cluster while none uses it.
type refusals struct {
	since atomic.Pointer[refusal] // the first such fetch; nil if there is none
}

type refusal struct {
	at  time.Time
	set uint64 // number of the signers that were offered
}

// accepted records that some device uses the cluster.
func (r *refusals) accepted() {
	if r.since.Load() != nil { // every request comes here
		r.since.Store(nil)
	}
}

// restoredVersion returns the first directory version after a recent restore from a backup, or 0 if there was none.
func (n *Node) restoredVersion(d *directory.Directory) uint64 {
	group := n.view.SignerSet().Group
	if group < directory.RestoreGap*directory.AdminSets || n.now().Sub(d.Params.RestoredAt().Time()) > restoreWatch {
		return 0
	}
	return uint64(group-directory.AdminSets) * directory.VersionsPerSet
}

// noteFetch records that a client with directory version have was offered d.
func (n *Node) noteFetch(d *directory.Directory, have uint64) {
	first, set := n.refusals.since.Load(), d.Version/directory.VersionsPerSet
	switch {
	case have == 0: // a new device accepts any key
	case have == math.MaxUint64: // a probe, which asks only for the version
	case have > d.Version && have/directory.VersionsPerSet == set && len(d.Nodes) > 1: // this node is behind
	case have >= n.restoredVersion(d) && have <= d.Version:
		n.refusals.accepted()
	case first == nil || first.set != set:
		n.refusals.since.Store(&refusal{time.Now(), set})
	}
}

// SignsOfRefusal reports the signs that devices refuse a recently restored cluster. unused: devices have fetched its
// directory, and none has used it since. endedKey: the admin key that appointed its signers has ended.
func (n *Node) SignsOfRefusal() (unused, endedKey bool) {
	d, signed := n.view.Current()
	if d == nil || n.restoredVersion(d) == 0 {
		return false, false
	}
	first := n.refusals.since.Load()
	unused = first != nil && first.set == d.Version/directory.VersionsPerSet && time.Since(first.at) > refusalPatience
	for _, set := range signed.Sets {
		if set.ByAdmin() {
			endedKey = !slices.ContainsFunc(set.Votes, func(v directory.Signature) bool { return n.view.Admins().Valid(&set, &set, v) })
		}
	}
	return unused, endedKey
}
