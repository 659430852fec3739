package people

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

const (
	// arrivalLife outlasts the time for which a notification usually waits on the nodes.
	arrivalLife = time.Minute
	maxArrivals = 256
)

// An Arrival is a message, a call or an invitation in the account's mailbox that notifies its devices.
type Arrival struct {
	Sender   ident.AccountID
	Seq      envelope.Seq
	StoredAt unixms.Time
}

// NoteArrival remembers an arrival for a short time.
func (c *People) NoteArrival(sender ident.AccountID, seq envelope.Seq, storedAt unixms.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.arrivals = append(c.arrivals[max(0, len(c.arrivals)+1-maxArrivals):], Arrival{sender, seq, storedAt})
}

// RecentArrivals returns the arrivals of the last minute, in the mailbox's order.
func (c *People) RecentArrivals() []Arrival {
	now := c.core.NowMS()
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(c.arrivals), func(a Arrival) bool { return now.Sub(a.StoredAt) > arrivalLife })
}
