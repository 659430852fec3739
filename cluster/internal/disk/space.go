package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/coreos/etcd/pkg/fileutil"
	"github.com/dustin/go-humanize"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/volume"
)

// A replica whose log cannot grow is stuck, because deletions also pass through the log. So part of the disk is
// reserved in a file that is deleted when space runs out. New data is refused well before that.

// Level says how full a disk is.
type Level int

// The levels, by what they still allow.
const (
	Roomy Level = iota
	Low         // everything, with a warning to the operator
	Full        // nothing that makes the disk fuller
	Spent       // deletions and little else: the reserve has been released
	Out         // nothing
)

// Room is the result of the last measurement of free space.
type Room struct {
	Level       Level
	Free, Total uint64 // bytes
	Tight       bool   // the remaining space is for messages; files are refused
}

func (r Room) String() string {
	return fmt.Sprintf("%s of %s left", humanize.IBytes(r.Free), humanize.IBytes(r.Total))
}

const (
	reserveFile = "reserve"
	comeAgain   = time.Minute // retry-after for requests refused for lack of space
	// lowBytes is the free space below which the level is Low, or a tenth of the disk if that is less.
	lowBytes = 5 << 30
	// tight is how many times the reserve must be left for a disk to take more files.
	tight = 3
)

// reserveSize returns the size of the reserve: four log segments but at least 16 MB, or less on a small disk.
func (d *Disk) reserveSize(total uint64) uint64 {
	segment := uint64(d.cfg.Segment)
	return min(max(total/10, segment*5/4), max(4*segment, 16<<20))
}

// Measure measures the free space, and creates or releases the reserve accordingly.
func (d *Disk) Measure() {
	if d == nil || d.cfg.Dir == "" {
		return
	}
	d.measuring.Lock()
	defer d.measuring.Unlock()
	free, total, err := d.cfg.FreeBytes(d.cfg.Dir)
	if err != nil {
		return // unknown is not full
	}
	keep := d.reserveSize(total)
	held := d.reserved()
	d.mu.Lock()
	lent := d.lent
	d.mu.Unlock()
	switch {
	case held && free < keep/4:
		if os.Remove(d.reservePath()) == nil {
			held, free = false, free+keep
		}
	case !held && free >= keep+relieved(keep)+lent:
		if d.reserve(int64(keep)) == nil {
			held, free = true, free-keep
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	was := d.room
	d.room = Room{Level: d.level(free, total, keep, held), Free: free, Total: total}
	d.room.Tight = d.room.Level >= Full || free < tight*keep
	if was.Level != d.room.Level || was.Tight != d.room.Tight {
		d.change()
	}
}

// Touch updates the reserve's modification time, so that an idle node notices a hung disk.
func (d *Disk) Touch() {
	now := time.Now()
	_ = d.watch("reserve", func() error { return os.Chtimes(d.reservePath(), now, now) }) // it may not exist
}

// relieved returns the free space beside a reserve of keep bytes at which a disk is no longer full. That is more than
// made it full, so that the level does not oscillate.
func relieved(keep uint64) uint64 { return keep * 5 / 4 }

// level classifies a measurement. d.mu is held.
func (d *Disk) level(free, total, keep uint64, held bool) Level {
	full := keep
	if d.room.Level >= Full {
		full = relieved(keep)
	}
	switch {
	case !held && free < uint64(d.cfg.Segment):
		return Out
	case !held:
		return Spent
	case free < full:
		return Full
	case free < d.spare(total):
		return Low
	}
	return Roomy
}

// Spare returns the free space below which the level is Low.
func (d *Disk) Spare() uint64 { return d.spare(d.Room().Total) }

func (d *Disk) spare(total uint64) uint64 {
	return max(min(total/10, lowBytes), 4*d.reserveSize(total))
}

func (d *Disk) reservePath() string { return filepath.Join(d.cfg.Dir, reserveFile) }

func (d *Disk) reserved() bool {
	_, err := os.Stat(d.reservePath())
	return err == nil
}

// reserve creates the reserve file.
func (d *Disk) reserve(size int64) error {
	next := d.reservePath() + ".new"
	if err := os.Remove(next); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := os.OpenFile(next, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	err = fileutil.Preallocate(f, size, true)
	if err == nil && volume.IsSparse(f) { // the file system has no fallocate, or ignores it
		err = volume.Occupy(f, 0, size)
	}
	err = errors.Join(err, f.Close())
	if err == nil {
		return os.Rename(next, d.reservePath())
	}
	return errors.Join(err, os.Remove(next))
}

// Room returns the last measurement.
func (d *Disk) Room() Room {
	if d == nil {
		return Room{}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.room
}

// Fits reports whether an urgent write of n bytes fits. It releases the reserve if that helps.
func (d *Disk) Fits(n uint64) bool {
	if d.Spares(n) {
		return true
	}
	d.Measure()
	return d.Room().Free >= n
}

// Spares reports whether writing n bytes leaves enough space for urgent writes.
func (d *Disk) Spares(n uint64) bool {
	if d == nil || d.cfg.Dir == "" {
		return true
	}
	free, total, err := d.cfg.FreeBytes(d.cfg.Dir)
	return err != nil || free >= n+d.reserveSize(total)/4
}

// Create calls make, which creates an urgently needed file. If the disk is full it releases the reserve and
// retries once.
func (d *Disk) Create(make func() error) error {
	err := make()
	if d == nil || !errors.Is(err, syscall.ENOSPC) || os.Remove(d.reservePath()) != nil {
		return err
	}
	d.Measure()
	return make()
}

// NoRoom returns the error for a write that did not fit on this disk.
func NoRoom(op string) error { return fault.New(fault.Limited, op, "not enough disk space") }

// ErrTight is the error of a node that reserves its remaining space for messages.
func ErrTight(op string) error {
	return noSpace(op, reason.FileSpaceFull, reason.PrefixFileSpaceFull+", only for messages; pending files are sent when space is free")
}

// ErrFull is the error of a node that cannot store more, or whose swarm cannot.
func ErrFull(op string) error {
	return noSpace(op, reason.ClusterFull, reason.PrefixClusterFull+"; pending messages are sent when space is free")
}

func noSpace(op string, id reason.ID, detail string) error {
	return &fault.Error{Kind: fault.Limited, Op: op, Detail: detail, Reason: reason.Of(id, "detail", detail), RetryAfter: comeAgain}
}
