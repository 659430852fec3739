// Package docsync keeps the documents that an account's devices share (contacts, profile, settings) in step
// through the account's mailbox. It stores local changes as deltas, merges those of other devices, compacts
// deltas into snapshots, and cleans up after a removed device. Package devicesync defines the merge.
package docsync

import (
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/outbox"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/internal/ident"
)

// Syncer synchronizes the documents of one device.
type Syncer struct {
	core   *core.Core
	people *people.People
	convs  *conv.Conversations
	in     *inbox.Inbox
	out    *outbox.Outbox
	groups *groupchat.Groups

	wakeUpkeep      func()
	scheduleChanged func()

	removals []ident.AccountID // for RepeatRemovals; used only inside transactions
}

// New returns a Syncer. It calls wakeUpkeep when SnapshotIfDue or PublishAccess has work, and scheduleChanged
// when another device has changed the scheduled messages.
func New(c *core.Core, p *people.People, r *conv.Conversations, in *inbox.Inbox, out *outbox.Outbox,
	g *groupchat.Groups,
	wakeUpkeep, scheduleChanged func()) *Syncer {
	d := &Syncer{core: c, people: p, convs: r, in: in, out: out, groups: g, wakeUpkeep: wakeUpkeep,
		scheduleChanged: scheduleChanged}
	in.OnDelta(d.ApplyDelta)
	in.OnAhead(d.ReadAhead)
	return d
}
