// Package join gets the account into a closed group, and back in after it has lost the keys.
//
// Package membership describes the steps of a join and derives the next action. This package performs them:
//
//	offers.go                          receiving an invitation
//	commands.go, attempt.go            the user's answer or link; recording the outcome of an attempt
//	self.go, self_commit.go, early.go  SelfJoin
//	renewed.go                         the keys of an invitation that another has replaced
//	request.go, unanswered.go          AskAdmins
//	look.go                            Withdraw and Look
//	rejoin.go, comeback.go             SeekKeys: from siblings, from admins, or with spare keys
//	refusal.go                         the answer that the account was removed meanwhile
package join

import (
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/groupchat/messages"
	"github.com/starling-swarm/starling/client/internal/groupchat/successor"
	"github.com/starling-swarm/starling/client/internal/groupchat/view"
)

// A Joiner joins groups for an account.
type Joiner struct {
	*member.Engine
	viewer     *view.Viewer
	messages   *messages.Messages
	successors *successor.Successors
}

// New returns a Joiner.
func New(e *member.Engine, v *view.Viewer, m *messages.Messages, s *successor.Successors) *Joiner {
	return &Joiner{e, v, m, s}
}

// A Worker is this package's part of one group's worker. Tasks make one of their own.
type Worker struct {
	*member.Mailbox
	c        *Joiner
	log      member.HeldLog // read while a request waits; the follow loop owns it
	selfJoin *selfJoin      // nil: none is in progress; the loop that commits owns it
}

// NewWorker returns a Worker for a group's mailbox.
func (c *Joiner) NewWorker(box *member.Mailbox) *Worker { return &Worker{Mailbox: box, c: c} }
