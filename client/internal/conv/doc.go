// Package conv stores conversations and applies changes to them in any order of arrival: texts, edits,
// reactions, deletions, pins, timers, drafts and group notices.
//
// A change is stored under its message's author and ID, and applied once both are present; see
// docs/internals/formats/profile.md, section 10.3. The package owns the rows of messages, changes, reactions and
// drafts, and runs the timers of disappearing messages. It needs no lock, because it only works inside transactions.
package conv

import (
	"sync/atomic"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
)

// Conversations manages the account's conversations on this device.
type Conversations struct {
	core   *core.Core
	people *people.People

	Timed notify.Broadcast // a disappearing message may have been added or read

	overdue   atomic.Int64 // a time.Duration; see TakeOverdue
	onDeleted func()
	moderates func(*store.Tx, ident.GroupID) (bool, error)
}

// New returns a Conversations.
func New(c *core.Core, p *people.People) *Conversations {
	r := &Conversations{core: c, people: p}
	p.OnApproved(r.ConfirmRequests)
	return r
}

// OnDeleted registers f to be called after messages are deleted. Call it before the client runs.
func (c *Conversations) OnDeleted(f func()) { c.onDeleted = f }
