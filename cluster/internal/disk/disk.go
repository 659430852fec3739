// Package disk monitors the disk that holds a node's data: hung writes, write latency and free space.
//
// All latency-critical writes go through Write. A hung write cannot be cancelled, so the package reports it
// at once, which lets another node take over, and asks the process to exit if it persists.
package disk

import (
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/volume"
)

// Config configures a Disk. Zero values take the defaults in parentheses.
type Config struct {
	Dir         string        // directory that Measure checks; "": none
	Segment     int           // bytes that a log needs in order to grow (32 MiB)
	HangAfter   time.Duration // a write that takes longer counts as hung (3 s)
	GiveUpAfter time.Duration // a write that takes longer is assumed never to end (20 s)
	SlowFor     time.Duration // how long latency must stay high before Slow reports it (30 s)
	// OnGiveUp, if not nil, is called in its own goroutine for the first such write. Files on the disk can no
	// longer be closed, so the process must exit.
	OnGiveUp func(error)
	// OnWrite, if not nil, is called after each Write with its name and duration.
	OnWrite func(what string, took time.Duration)
	Before  func() // tests only: called before each write, may hang
	// FreeBytes returns the free and the total space below a directory (asks the system).
	FreeBytes func(dir string) (free, total uint64, err error)
}

// Disk monitors the writes to one disk. A nil Disk monitors nothing.
type Disk struct {
	cfg       Config
	measuring sync.Mutex

	mu      sync.Mutex
	hanging map[*write]struct{}
	gaveUp  bool
	room    Room
	lent    uint64 // bytes of the loans that are not repaid
	pace    latency
	changed chan struct{} // closed and replaced when Hung or the level of Room changes
}

// write is a write in progress.
type write struct {
	what   string
	since  time.Time
	ended  bool        // guarded by Disk.mu
	giveUp *time.Timer // guarded by Disk.mu
}

// New returns a Disk with no pending writes.
func New(cfg Config) *Disk {
	if cfg.HangAfter == 0 {
		cfg.HangAfter = 3 * time.Second
	}
	if cfg.GiveUpAfter == 0 {
		cfg.GiveUpAfter = 20 * time.Second
	}
	if cfg.SlowFor == 0 {
		cfg.SlowFor = 30 * time.Second
	}
	if cfg.Segment == 0 {
		cfg.Segment = 32 << 20
	}
	if cfg.FreeBytes == nil {
		cfg.FreeBytes = volume.Free
	}
	if cfg.OnGiveUp == nil {
		cfg.OnGiveUp = func(error) {}
	}
	return &Disk{cfg: cfg, hanging: make(map[*write]struct{}), changed: make(chan struct{})}
}

// Write runs f, which writes to the disk, and returns its error. what names the write in messages and metrics.
func (d *Disk) Write(what string, f func() error) error {
	if d == nil {
		return f()
	}
	began := time.Now()
	err := d.watch(what, f)
	ended := time.Now()
	d.pace.record(began, ended)
	if d.cfg.OnWrite != nil {
		d.cfg.OnWrite(what, ended.Sub(began))
	}
	return err
}

// watch runs f and detects whether it hangs.
func (d *Disk) watch(what string, f func() error) error {
	w := &write{what: what, since: time.Now()}
	late := time.AfterFunc(d.cfg.HangAfter, func() { d.hangs(w) })
	defer func() {
		if !late.Stop() {
			d.ended(w)
		}
	}()
	if d.cfg.Before != nil {
		d.cfg.Before()
	}
	return f()
}

func (d *Disk) hangs(w *write) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if w.ended {
		return
	}
	w.giveUp = time.AfterFunc(time.Until(w.since.Add(d.cfg.GiveUpAfter)), func() { d.giveUp(w) })
	d.hanging[w] = struct{}{}
	if len(d.hanging) == 1 {
		d.change()
	}
}

func (d *Disk) ended(w *write) {
	d.mu.Lock()
	defer d.mu.Unlock()
	w.ended = true
	if w.giveUp == nil {
		return
	}
	w.giveUp.Stop()
	delete(d.hanging, w)
	if len(d.hanging) == 0 {
		d.change()
	}
}

// giveUp reports the disk as lost, once.
func (d *Disk) giveUp(w *write) {
	d.mu.Lock()
	first := !w.ended && !d.gaveUp
	d.gaveUp = d.gaveUp || first
	d.mu.Unlock()
	if first {
		d.cfg.OnGiveUp(hung(w))
	}
}

// change wakes the waiters on Changes. d.mu is held.
func (d *Disk) change() {
	close(d.changed)
	d.changed = make(chan struct{})
}

// Hung returns an Unavailable error that names a hung write and its age, or nil.
func (d *Disk) Hung() error {
	if d == nil {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	var oldest *write
	for w := range d.hanging {
		if oldest == nil || w.since.Before(oldest.since) {
			oldest = w
		}
	}
	if oldest == nil {
		return nil
	}
	return hung(oldest)
}

func hung(w *write) error {
	return fault.New(fault.Unavailable, "write "+w.what, "the disk has not answered for %d s",
		int(time.Since(w.since).Seconds()))
}

// Changes returns a channel that is closed when the disk hangs, recovers or changes its Level. Call it before
// Hung and Room.
func (d *Disk) Changes() <-chan struct{} {
	if d == nil {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.changed
}
