package conv

import (
	"sync/atomic"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/internal/notify"
)

// Conversations manages the account's conversations on this device.
type Conversations struct {
	Hooks Hooks

	core   *core.Core
	people *people.People

	Timed   notify.Broadcast // a disappearing message may have been added or read
	Deleted notify.Broadcast // EmitUpdate has reported a deleted message

	expiry  expiry
	overdue atomic.Int64 // a time.Duration; see TakeOverdue
}

// New returns a Conversations.
func New(c *core.Core, p *people.People) *Conversations {
	return &Conversations{core: c, people: p}
}
