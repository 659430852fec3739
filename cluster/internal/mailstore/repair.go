package mailstore

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// Sources says from what, besides Options.Peers, a replica can repair its store, and what it may give up.
type Sources struct {
	Kept     string // the kept snapshot that its log continues; "": none
	Log      bool   // the log is intact, and continues the snapshot
	LogAlone bool   // it needs no kept snapshot to do so

	// LastCopy is set if no other replica could rebuild this one. It then gives up a few envelopes that are provably
	// destroyed, and with Accepted all that it cannot read.
	LastCopy, Accepted bool
	// OnLoss is called before envelopes are given up. Its error prevents that.
	OnLoss func(Loss) error
}

// Loss counts the envelopes that a repair gives up.
type Loss map[envelope.Namespace]int

// maxUnasked is the most bytes that a last copy gives up without the operator. More looks like an unfinished copy of a
// file, not like a bad block.
const maxUnasked = 1 << 20

// Repair reads all of the closed store in dir, and prepares it for an Open without Options.Applied. It tries these in
// turn: healing its records, going back to the snapshot so that the log is applied again, and giving up envelopes.
// It leaves the records of peers that do not answer to the open store, and all their records if it has replaced the tree.
//
// If it fails, the operator can still put missing files back: it has created none in their place, except with data from
// a peer, and deleted none.
//
// Errors: Corrupt (names the files), Invalid (ErrNewer), Unavailable (in use), Internal.
func Repair(ctx context.Context, dir string, o Options, from Sources) error {
	o.OnFatal = nil
	r := &repair{ctx: ctx, dir: dir, options: o, Sources: from}
	unverified := exists(filepath.Join(dir, incomingDir))
	if names, _ := outlineNames(dir); from.Kept == "" && from.Accepted && len(names) > 0 && !unverified {
		r.Kept = names[len(names)-1] // the file that names it is lost too
	}
	r.outlined, r.outlineErr = checkOutline(dir, r.Kept, unmetered)
	r.files.dir, r.files.tree = filepath.Join(dir, segmentsDir), r.outlined
	err := r.run()
	if r.store != nil {
		err = errors.Join(err, r.store.Crash())
	}
	return classified("repair mailbox store", err)
}

// repair is one call of Repair.
type repair struct {
	Sources
	ctx     context.Context
	dir     string
	options Options
	store   *Store // nil if the tree is not open

	outlined   segmentTable // the segments of Kept
	outlineErr error
	files      segments // with those as its tree
}

func (r *repair) run() error {
	err := r.open()
	switch {
	case !errors.Is(err, fault.Corrupt):
	case r.Log && r.LogAlone:
		return r.restartFromLog()
	case r.outlineErr != nil && r.LogAlone && r.Accepted:
		return r.restartFromLog()
	case r.outlineErr != nil:
		return fmt.Errorf("%w; no intact snapshot in %s can replace it", err, outlinesDir)
	case r.awaitsFiles():
		return fmt.Errorf("%w; %v", err, r.files.describe(r.files.incomplete(r.outlined)))
	case !r.Log && !r.Accepted: // the tree may be the only copy of later entries
		return fmt.Errorf("%w; the log cannot replace it", err)
	case r.hasPeers() && !r.LastCopy && !r.Accepted:
		// The open store reads all segments for their spares, and heals them while the replica votes. If no peer has a
		// record, it fails, and the next Repair finds an intact tree.
		return r.restartFromSnapshot()
	default:
		err = r.restartFromSnapshot()
	}
	if err != nil {
		return err
	}
	return r.repairSegments()
}

func (r *repair) open() (err error) {
	if r.store, err = openTree(r.ctx, r.dir, r.options); err == nil {
		r.store.repairing = true
	}
	return err
}

func (r *repair) hasPeers() bool { return r.options.Peers != nil && len(r.options.Peers()) > 0 }

// awaitsFiles reports whether the snapshot lacks files that only the operator can supply or give up.
func (r *repair) awaitsFiles() bool {
	return !r.hasPeers() && !r.Accepted && !(r.Log && r.LogAlone) && len(r.files.incomplete(r.outlined)) > 0
}

func (r *repair) repairSegments() error {
	s := r.store
	// A stopped replica tries again with each file that is put back, so this case must not read the whole store.
	if ids := s.segments.incomplete(s.segments.treeTable()); len(ids) > 0 && r.awaitsFiles() {
		return s.segments.describe(ids)
	}
	failing, err := s.segments.failing(s.segments.listed(), func(int) error { return r.ctx.Err() })
	if err != nil {
		return err
	}
	_, left, err := s.healSegments(failing)
	if errors.Is(err, errPostponed) && !r.Accepted {
		return r.ctx.Err()
	}
	if err != nil && !errors.Is(err, errPostponed) {
		return err
	}
	snapshotIntact := r.outlineErr == nil && !slices.ContainsFunc(left, func(d *record) bool {
		return d.at.offset < r.outlined[d.at.segment].size
	})
	left = inTree(left)
	switch {
	case len(left) == 0:
		for _, id := range s.segments.incomplete(s.segments.treeTable()) {
			s.segments.pad(id, s.segments.treeTable()[id].size)
		}
		return nil
	case r.Log && snapshotIntact:
		return r.restartFromSnapshot()
	case r.Log && r.LogAlone:
		return r.restartFromLog()
	case !r.LastCopy || !r.Accepted && !s.isSmallLoss(left):
		return s.segments.describe(segmentsOf(left))
	}
	ids := segmentsOf(left)
	for _, id := range s.segments.byState(ids)[damagedFile] { // rescue sets the others aside
		_ = os.Link(s.segments.path(id), asidePath(r.dir, s.segments.path(id))) // not all file systems can
	}
	if r.Accepted {
		if left, err = s.rescue(ids); err != nil {
			return err
		}
	}
	return s.giveUp(ids, left, r.OnLoss)
}

func inTree(records []*record) []*record {
	return slices.DeleteFunc(records, func(r *record) bool { return !r.inTree })
}

// emptyTree sets the tree aside, and opens an empty one.
func (r *repair) emptyTree() error {
	if r.store != nil {
		if err := r.store.Crash(); err != nil {
			return err
		}
	}
	if err := errors.Join(os.MkdirAll(r.dir, 0o700), setAside(r.dir, filepath.Join(r.dir, fileName))); err != nil {
		return err
	}
	r.options.Exists, r.options.Applied = false, 0
	return r.open()
}

func (r *repair) restartFromSnapshot() error {
	if err := r.emptyTree(); err != nil {
		return err
	}
	return r.store.RestoreKept(r.Kept)
}

func (r *repair) restartFromLog() error {
	if err := r.emptyTree(); err != nil {
		return err
	}
	return setAside(r.dir, filepath.Join(r.dir, outlinesDir))
}
