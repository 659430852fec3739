// Package admin creates and changes closed groups, and answers the requests to their admins.
//
// A command queues a change in the store and waits. The group's worker proposes it on the newest commit until it is in
// the log, so it survives a crash and a race with another admin.
//
//	create.go, commands.go, clear.go    the user's commands
//	pending.go, backoff.go, commit.go   committing the queued changes
//	admit.go, leaves.go                 the generation before an admission; members' new leaf keys
//	invite.go, sent.go, link.go         invitations, their receipts, and links
//	asks.go, answers.go, requests.go    reading and granting requests to join or leave
//	opened.go, names.go                 decrypting and verifying requests to join, and their names
//	void_joins.go                       self-joins that violate the policy
//	readmit.go, recovered*.go           members' rejoins and recoveries
//	missed.go                           the keys that a rejoin grants
//	departure.go, heir.go               leaving as an admin; the admin that remains
//	undone.go                           requests of accounts whose admission a restore has undone
//	guests.go, remind.go                the members that a successor awaits; accounts that may know no admin
package admin

import (
	"sync"
	"time"

	"github.com/starling-swarm/starling/client/internal/groupchat/advice"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/groupchat/successor"
	"github.com/starling-swarm/starling/client/internal/groupchat/view"
	"github.com/starling-swarm/starling/internal/ident"
)

// Admin changes the groups of an account.
type Admin struct {
	*member.Engine
	advisor    *advice.Advisor
	viewer     *view.Viewer
	successors *successor.Successors
}

// New returns an Admin.
func New(e *member.Engine, a *advice.Advisor, v *view.Viewer, s *successor.Successors) *Admin {
	return &Admin{e, a, v, s}
}

// A Worker is this package's part of one group's worker.
type Worker struct {
	*member.Mailbox
	c    *Admin
	asks sync.Mutex // held while requests to the admins are read

	// The loop that commits owns the following fields.
	recent   []time.Time             // times of this device's latest commits
	backoffs map[int64]backoff       // by change
	renewal  [32]byte                // hash of the commit that started a generation for the next admission
	learnt   map[ident.AccountID]int // certificate fetches per requester
	grant    int                     // number of requests that the next commit may grant; 0: as many as fit
	suspect  map[ident.AccountID]int // rejections of commits that added only this account
	opened   openedAsks
}

// NewWorker returns a Worker for a group's mailbox.
func (c *Admin) NewWorker(box *member.Mailbox) *Worker {
	return &Worker{Mailbox: box, c: c, backoffs: map[int64]backoff{}, learnt: map[ident.AccountID]int{},
		suspect: map[ident.AccountID]int{}}
}
