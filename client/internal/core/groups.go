package core

import (
	"github.com/starling-swarm/starling/client/internal/circuit"
	"github.com/starling-swarm/starling/internal/ident"
)

// MaxUnshared is the number of groups up to which none shares a circuit.
const MaxUnshared = circuit.MaxUnshared

// sharer is a Network that lets many groups share circuits.
type sharer interface {
	FollowGroups(mailboxes ...ident.MailboxID)
	UnfollowGroup(mailbox ident.MailboxID)
	GroupCapacity() int
}

// FollowGroups tells the network that the device follows the mailboxes of these groups, until UnfollowGroup.
func (c *Core) FollowGroups(mailboxes ...ident.MailboxID) {
	if s, ok := c.Net.(sharer); ok {
		s.FollowGroups(mailboxes...)
	}
}

// UnfollowGroup undoes FollowGroups for one mailbox.
func (c *Core) UnfollowGroup(mailbox ident.MailboxID) {
	if s, ok := c.Net.(sharer); ok {
		s.UnfollowGroup(mailbox)
	}
}

// GroupCapacity returns how many groups the device can follow at once.
func (c *Core) GroupCapacity() int {
	if s, ok := c.Net.(sharer); ok {
		return s.GroupCapacity()
	}
	return c.Tunables.MaxSubscriptions
}

// GroupTaskScheduled calls [store.DB.GroupTaskScheduled].
func (c *Core) GroupTaskScheduled() <-chan struct{} { return c.cfg.Store.GroupTaskScheduled() }
