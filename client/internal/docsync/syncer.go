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

	removals []ident.AccountID // for RepeatRemovals; used only inside transactions

	publishing chan struct{} // held by PublishAccess
}

// New returns a Syncer.
func New(c *core.Core, p *people.People, r *conv.Conversations, in *inbox.Inbox, out *outbox.Outbox, g *groupchat.Groups) *Syncer {
	return &Syncer{core: c, people: p, convs: r, in: in, out: out, groups: g, publishing: make(chan struct{}, 1)}
}
