package mailstore

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/internal/retry"
)

// segments is the directory of a store's segments. It deletes those that neither the tree nor an outline lists.
type segments struct {
	dir  string
	full uint32 // size in bytes at which a segment is full

	ioErrors atomic.Int64 // counts failed reads, after which a record that seems lost may not be

	mu       sync.Mutex
	last     uint32              // the highest number so far
	pins     int                 // running readers and writers of snapshots, which may use any segment
	tree     segmentTable        // of the newest tree; replaced, never changed
	outlines map[string]*outline // by name
	reading  map[uint32]int      // counts the open outlines that list a segment
	retired  map[uint32]bool     // files that are not in tree, and that no flush is writing
	staged   map[uint32]bool     // files with records of an unfinished Fetch
}

func (s *segments) path(id uint32) string {
	return filepath.Join(s.dir, fmt.Sprintf(segmentFormat, id))
}

// open opens a segment. If the process is out of file descriptors, it retries for several seconds.
func (s *segments) open(id uint32, flags int) (*os.File, error) {
	const maxPause = 5 * time.Second
	for pause := time.Millisecond; ; pause = retry.Double(pause, 0, maxPause) {
		f, err := os.OpenFile(s.path(id), flags, 0o600)
		if !errors.Is(err, syscall.EMFILE) && !errors.Is(err, syscall.ENFILE) || pause == maxPause {
			return f, s.counted(err)
		}
		time.Sleep(pause)
	}
}

// counted counts an error of the disk, and returns it.
func (s *segments) counted(err error) error {
	if _, ofDisk := errors.AsType[*fs.PathError](err); ofDisk && !errors.Is(err, fs.ErrNotExist) {
		s.ioErrors.Add(1)
	}
	return err
}

// next returns the number of a new segment.
func (s *segments) next() uint32 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last++
	return s.last
}

// update calls change with the lock held, and then deletes the segments that nothing uses.
func (s *segments) update(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.retired == nil {
		s.retired, s.staged, s.outlines = make(map[uint32]bool), make(map[uint32]bool), make(map[string]*outline)
		s.reading = make(map[uint32]int)
	}
	change()
	if s.pins > 0 {
		return
	}
	for id := range s.retired {
		if s.outlined(id) == 0 && !s.staged[id] && s.reading[id] == 0 {
			_ = os.Remove(s.parityPath(id))
			_ = os.Remove(s.path(id)) // on failure, the next Open removes it
			delete(s.retired, id)
		}
	}
}

// outlined returns how many bytes of a segment the outlines list. s.mu is held.
func (s *segments) outlined(id uint32) (size uint32) {
	for _, o := range s.outlines {
		size = max(size, o.segments[id].size)
	}
	return size
}

// pin prevents the deletion of segments until unpin is called.
func (s *segments) pin() (unpin func()) {
	s.update(func() { s.pins++ })
	return sync.OnceFunc(func() { s.update(func() { s.pins-- }) })
}

// hold prevents the deletion of some segments until release is called. They must be pinned during the call.
func (s *segments) hold(table segmentTable) (release func()) {
	count := func(change int) {
		s.update(func() {
			for id := range table {
				s.reading[id] += change
				if s.reading[id] == 0 {
					delete(s.reading, id)
				}
			}
		})
	}
	count(1)
	return sync.OnceFunc(func() { count(-1) })
}

// load retires the files that the tree does not list, and returns those that no outline lists either. No write may be
// in progress.
func (s *segments) load() (unlisted []uint32, _ error) {
	files, err := os.ReadDir(s.dir)
	if err != nil {
		return nil, err
	}
	s.update(func() {
		for _, f := range files {
			var id uint32
			if _, err := fmt.Sscanf(f.Name(), segmentFormat, &id); err != nil || s.tree[id].size > 0 {
				continue
			}
			s.last, s.retired[id] = max(s.last, id), true
			if s.outlined(id) == 0 {
				unlisted = append(unlisted, id)
			}
		}
	})
	return unlisted, nil
}

// stage keeps segments that the tree does not list until unstage. See Store.Fetch.
func (s *segments) stage(ids []uint32) {
	s.update(func() {
		for _, id := range ids {
			s.retired[id], s.staged[id] = true, true
		}
	})
}

func (s *segments) unstage() { s.update(func() { clear(s.staged) }) }

func (s *segments) stagedIDs() []uint32 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.staged))
}

// setTree records the segments of a tree that is on disk.
func (s *segments) setTree(tree segmentTable) { s.update(func() { s.setTreeLocked(tree) }) }

func (s *segments) setTreeLocked(tree segmentTable) {
	for id := range s.tree {
		s.retired[id] = true
	}
	for id := range tree {
		s.last = max(s.last, id) // also if its file is missing
		delete(s.retired, id)
	}
	s.tree = tree
}

// retire marks segments that were written for a snapshot, and not for the tree.
func (s *segments) retire(ids []uint32) {
	s.update(func() {
		for _, id := range ids {
			s.retired[id] = true
		}
	})
}

// addOutline keeps the segments of an outline until dropOutline.
func (s *segments) addOutline(o *outline) {
	s.update(func() {
		s.outlines[o.Name] = o
		for id := range o.segments {
			s.last = max(s.last, id)
		}
	})
}

func (s *segments) dropOutline(name string) { s.update(func() { delete(s.outlines, name) }) }

// newestOutline returns the outline of the latest entry, or nil.
func (s *segments) newestOutline() (newest *outline) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, o := range s.outlines {
		if newest == nil || name > newest.Name {
			newest = o
		}
	}
	return newest
}

// treeTable returns the segments of the newest tree. The caller must not change it.
func (s *segments) treeTable() segmentTable {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.tree
}

// listed returns the segments of the tree and of all outlines.
func (s *segments) listed() segmentTable {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make(segmentTable)
	all.cover(s.tree)
	for _, o := range s.outlines {
		all.cover(o.segments)
	}
	return all
}

// held returns the bytes of the segments that only outlines list.
func (s *segments) held() (bytes uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id := range s.retired {
		bytes += uint64(s.outlined(id))
	}
	return bytes
}
