package mailstore

import (
	"bufio"
	"errors"
	"io"
	"os"
	"slices"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/safefile"
)

const day = 24 * time.Hour

// lives holds the longest lifetime of each expiry class; one more class holds longer-lived and permanent envelopes.
// Envelopes with similar arrival times and lifetimes share a segment, which can then be deleted without copying.
// Each class costs one sync per flush, so there are few.
var lives = [...]time.Duration{time.Hour, 2 * day, 14 * day, 90 * day, 400 * day}

const permanentClass = uint8(len(lives))

func classOf(stored []byte) uint8 {
	life, ends := statemachine.LifeOf(stored[:len(stored)-4])
	if !ends {
		return permanentClass
	}
	class, _ := slices.BinarySearch(lives[:], life)
	return uint8(class)
}

// appender appends records to segments. It must be closed.
type appender struct {
	segments *segments
	after    segmentTable // includes the appended records
	// tails has the segment of each class that takes further records. It names only segments that were created
	// since the tree was opened: an outline or another store may use more of any other than the tree does.
	tails map[uint8]uint32
	files map[uint8]*tail // by class
	made  []uint32        // the segments that it has created
}

// tail is an open segment.
type tail struct {
	id     uint32
	file   *os.File
	out    *bufio.Writer // writes to file and parity
	parity *parity
}

func newAppender(in *segments, table segmentTable, tails map[uint8]uint32) *appender {
	return &appender{segments: in, after: table, tails: tails, files: make(map[uint8]*tail)}
}

// syncStep is the number of segment bytes per sync. Log writes, for which clients wait, can proceed between two
// syncs.
const syncStep = 1 << 20

// append adds a record to the tail of its class.
func (a *appender) append(key, stored []byte) (pointer, error) {
	class := classOf(stored)
	t := a.files[class]
	if t == nil || a.after[t.id].size >= a.segments.full {
		var err error
		if t, err = a.open(class); err != nil {
			return pointer{}, err
		}
	}
	s := a.after[t.id]
	p := pointer{t.id, s.size, uint32(recordHeader + len(key) + len(stored))}
	a.after[t.id] = segment{class, s.size + p.length, s.live + p.length}
	_, _ = t.out.Write(appendRecordHead(t.out.AvailableBuffer(), key, len(stored))) // bufio errors are sticky
	_, err := t.out.Write(stored)
	if err == nil && s.size/syncStep != (s.size+p.length)/syncStep {
		err = t.file.Sync()
	}
	return p, err
}

// open opens the tail of a class, or creates the next one.
func (a *appender) open(class uint8) (*tail, error) {
	if err := a.finish(class); err != nil {
		return nil, err
	}
	id, flags := a.tails[class], os.O_WRONLY
	sum, ok := a.resume(id)
	if !ok {
		sum = new(parity)
		id, flags = a.segments.next(), flags|os.O_CREATE|os.O_EXCL
		a.made = append(a.made, id)
	}
	f, err := a.segments.open(id, flags)
	if errors.Is(err, os.ErrNotExist) {
		return nil, unreadable(id, err)
	}
	if err != nil {
		return nil, err
	}
	out := io.MultiWriter(io.NewOffsetWriter(f, int64(a.after[id].size)), sum)
	t := &tail{id, f, bufio.NewWriterSize(out, 128<<10), sum}
	a.tails[class], a.files[class] = id, t
	return t, nil
}

// resume returns the parity of a segment that can take more records. A sparse one cannot, because compact skips those
// that grow, and a quiet swarm needs years to fill one. Nor can one that has lost its end.
func (a *appender) resume(id uint32) (*parity, bool) {
	s, ok := a.after[id]
	if !ok || s.size >= a.segments.full || s.isSparse(sparseShare) || fileSize(a.segments.path(id)) < uint64(s.size) {
		return nil, false
	}
	p := a.segments.loadParity(id)
	return p, a.segments.extendParity(id, p, s.size) == nil && p.size == s.size
}

// finish syncs and closes the open segment of a class, if there is one.
func (a *appender) finish(class uint8) error {
	t := a.files[class]
	if t == nil {
		return nil
	}
	delete(a.files, class)
	if err := errors.Join(t.out.Flush(), t.file.Sync(), t.file.Close()); err != nil {
		return err
	}
	a.segments.saveParity(t.id, t.parity)
	return nil
}

// sync makes all appended records durable.
func (a *appender) sync() error {
	for class := range a.files {
		if err := a.finish(class); err != nil {
			return err
		}
	}
	if len(a.made) > 0 {
		return safefile.SyncDir(a.segments.dir)
	}
	return nil
}

// close closes the files that sync has not.
func (a *appender) close() {
	for _, t := range a.files {
		_ = t.file.Close() // nothing points to their new records
	}
}
