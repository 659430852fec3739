package groupchat

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/admin"
	"github.com/starling-swarm/starling/client/internal/groupchat/advice"
	"github.com/starling-swarm/starling/client/internal/groupchat/backfill"
	"github.com/starling-swarm/starling/client/internal/groupchat/join"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/groupchat/messages"
	"github.com/starling-swarm/starling/client/internal/groupchat/pins"
	"github.com/starling-swarm/starling/client/internal/groupchat/rebase"
	"github.com/starling-swarm/starling/client/internal/groupchat/successor"
	"github.com/starling-swarm/starling/client/internal/groupchat/takeover"
	"github.com/starling-swarm/starling/client/internal/groupchat/view"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/outbox"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Hooks are the calls from closed groups to the packages above them.
type Hooks = member.Hooks

// Groups synchronizes an account's closed groups with their mailboxes.
type Groups struct {
	Hooks Hooks
	Moved *notify.Broadcast // a group's cursor, status or pending changes changed

	Woken *notify.Broadcast // RunTasks or RetryTasks has work other than a stored task

	core   *core.Core
	people *people.People
	in     *inbox.Inbox

	member     *member.Engine
	advisor    *advice.Advisor
	viewer     *view.Viewer
	successors *successor.Successors
	messages   *messages.Messages
	admin      *admin.Admin
	join       *join.Joiner
	backfill   *backfill.Backfiller
	pins       *pins.Courier
	rebase     *rebase.Rebaser
	takeover   *takeover.TakeOvers
}

// New returns a Groups.
func New(k *core.Core, p *people.People, r *conv.Conversations, in *inbox.Inbox, out *outbox.Outbox) *Groups {
	c := &Groups{core: k, people: p, in: in}
	c.member = member.New(k, p, r, in, out, &c.Hooks, c.loops, c.plan)
	c.advisor = advice.New(c.member)
	c.viewer = view.New(c.member, c.advisor)
	c.successors = successor.New(c.member)
	c.messages = messages.New(c.member, c.successors)
	c.admin = admin.New(c.member, c.advisor, c.viewer, c.successors)
	c.join = join.New(c.member, c.viewer, c.messages, c.successors)
	c.backfill = backfill.New(c.member, c.messages, c.admin)
	c.pins = pins.New(c.member)
	c.rebase = rebase.New(c.member, c.admin)
	c.takeover = takeover.New(c.member, c.successors, c.messages, c.admin, c.join)
	c.Moved = &c.member.Moved
	c.Woken = &c.member.Woken
	for _, tasks := range c.tasks() {
		c.member.Register(tasks)
	}
	return c
}

// plan schedules the periodic tasks of the packages above member, for a group that has keys.
func (c *Groups) plan(tx *store.Tx, g *member.Group) { c.advisor.WatchAdmins(tx, g) }

// Run follows the groups until ctx ends or the local store fails.
func (c *Groups) Run(ctx context.Context) error { return c.member.Run(ctx) }

// MustResume calls [member.Engine.MustResume].
func (c *Groups) MustResume(tx *store.Tx) bool { return c.member.MustResume(tx) }

// Resume calls [member.Engine.Resume].
func (c *Groups) Resume(ctx context.Context) error { return c.member.Resume(ctx) }

// TasksDue calls [member.Engine.TasksDue].
func (c *Groups) TasksDue(tx *store.Tx) (unixms.Time, bool) { return c.member.TasksDue(tx) }

// RunTasks calls [member.Engine.RunTasks].
func (c *Groups) RunTasks(ctx context.Context) error { return c.member.RunTasks(ctx) }

// HasWaitingTasks calls [member.Engine.HasWaitingTasks].
func (c *Groups) HasWaitingTasks(tx *store.Tx) bool { return c.member.HasWaitingTasks(tx) }

// RetryTasks calls [member.Engine.RetryTasks].
func (c *Groups) RetryTasks(ctx context.Context) error { return c.member.RetryTasks(ctx) }
