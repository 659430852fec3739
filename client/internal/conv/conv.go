package conv

import (
	"sync/atomic"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Conversations manages the account's conversations on this device.
type Conversations struct {
	Hooks Hooks

	core   *core.Core
	people *people.People

	Timed   notify.Broadcast // a disappearing message may have been added or read
	Deleted notify.Broadcast // EmitUpdate has reported a deleted message

	// groupReceiptsDue has the time of the last receipt for each author's messages in groups. Only writing transactions use it.
	groupReceiptsDue map[ident.AccountID]unixms.Time

	expiry  expiry
	overdue atomic.Int64 // a time.Duration; see TakeOverdue
}

// New returns a Conversations.
func New(c *core.Core, p *people.People) *Conversations {
	return &Conversations{core: c, people: p, groupReceiptsDue: map[ident.AccountID]unixms.Time{}}
}
