package disk

import "os"

// A Loan is the space for a write that later frees more than it takes, such as a compaction. Without such writes a full
// disk would stay full, so they may use the reserve.
type Loan struct {
	Bytes uint64 // taken at first
	Gain  uint64 // how much more is free once this write and those that follow it are done
}

// Affords reports whether Lend would grant l. A loan neither takes the space that a log needs in order to grow, nor
// leaves a disk full that is not.
func (d *Disk) Affords(l Loan) bool {
	if d == nil || d.cfg.Dir == "" {
		return true
	}
	d.mu.Lock()
	need, level := d.lent+l.Bytes, d.room.Level
	d.mu.Unlock()
	return d.affords(need, l.Gain, level)
}

func (d *Disk) affords(need, gain uint64, level Level) bool {
	free, total, err := d.cfg.FreeBytes(d.cfg.Dir)
	keep := d.reserveSize(total)
	if err != nil || free >= need+keep {
		return true
	}
	if level < Full && free+gain < relieved(keep) {
		return false
	}
	if d.reserved() {
		free += keep
	}
	return free >= need+max(uint64(d.cfg.Segment), keep/4)
}

// Lend grants l if the disk affords it beside the other loans, and releases the reserve if necessary. Call repay when
// the write has ended, also if ok is false.
func (d *Disk) Lend(l Loan) (repay func(), ok bool) {
	if d == nil || d.cfg.Dir == "" {
		return func() {}, true
	}
	d.mu.Lock()
	d.lent += l.Bytes
	need, level := d.lent, d.room.Level
	d.mu.Unlock()
	repay = func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.lent -= l.Bytes
	}
	return repay, d.affords(need, l.Gain, level) && d.SparesWithReserve(need)
}

// SparesWithReserve is Spares for a write that frees space. It releases the reserve if n bytes do not fit beside it.
func (d *Disk) SparesWithReserve(n uint64) bool {
	if d.Spares(n) {
		return true
	}
	if os.Remove(d.reservePath()) == nil {
		d.Measure()
	}
	return d.Spares(n)
}
