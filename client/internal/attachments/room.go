package attachments

import (
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
)

// Downloads leave a tenth of the disk or the browser's quota free, and at most maxReserve bytes, so that messages
// can still be stored. One that the user waits for may take all but a tenth of that.
const maxReserve = 500e6

// ErrNoRoom means that a download would leave too little space.
var ErrNoRoom = fault.New(fault.Limited, "fetch file", "the disk is full, or nearly so: free some space").
	Because(reason.DiskFull)

// Space returns how many bytes may still be written to the profile's disk, and its size. ok is false if the system
// does not tell.
func (c *Attachments) Space() (free, total int64, ok bool) {
	free, total, err := c.measure(c.core.Dir)
	return free, total, err == nil
}

// Room returns how many bytes may still be downloaded in the background.
func (c *Attachments) Room() int64 { return c.roomAbove(1) }

// roomAbove returns the free bytes above the reserve divided by divisor.
func (c *Attachments) roomAbove(divisor int64) int64 {
	free, total, ok := c.Space()
	if !ok {
		return 1 << 62 // a write fails instead
	}
	return free - min(total/10, maxReserve)/divisor
}

// fitsOnDemand reports whether there is room for bytes that the user waits for.
func (c *Attachments) fitsOnDemand(bytes int64) bool { return bytes <= 0 || bytes <= c.roomAbove(10) }
