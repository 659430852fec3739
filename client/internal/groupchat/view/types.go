package view

import (
	"time"

	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/groupchat/advice"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/internal/ident"
)

// View is a closed group as this device knows it.
type View struct {
	ID          ident.GroupID
	Status      membership.Status
	Form        member.Form // "": not known yet
	Name        string
	Known       string // its name when the account joined, or as the account set it
	Description string
	Picture     []byte // a small image, as it was set; empty: none
	Timer       conv.Timer
	AdminsOnly  bool        // only admins and moderators can post
	Role        member.Role // of this account; "" if it is not a member
	Generation  ident.GroupGeneration
	Commits     uint64 // number of applied commits
	Members     []Member
	Links       []Link    // open invitations by link
	Pending     []Pending // this device's uncommitted changes, and requests to the admins
	Banned      []ident.AccountID
	Invitation  *Invitation // set if Status is Invited or Waiting
	Cause       string      // why a join failed, or ""
	// Warning describes a problem with the group's log or mailbox, or is empty. It is emitted once as a
	// notice and cleared when it no longer holds.
	Warning string
	Full    bool // a message of this device waits for room in the mailbox
	Exposed bool // a device that was removed from the account has the current keys
	// Admins and ReadmissionAt are set if Status is Returning.
	Admins        []ident.AccountID
	ReadmissionAt time.Time // from when no approval is needed; zero: none is
	// AbandonedSince is the time of the last activity of an admin if a member can take over, and otherwise zero.
	AbandonedSince time.Time
	AdminWait      *AdminWait        // nil: an admin is active, or a member can take over
	TakeOver       *TakeOver         // nil: none is pending
	Stranded       *member.Stranding // nil: it is not
	Advice         advice.Advice
	Revived        []ident.AccountID // for whom this device holds its messages
	Claims         []member.Claim    // that wait for this account's answer
}

// TakeOver is a member's announcement that it becomes the admin of an abandoned group.
type TakeOver struct {
	By ident.AccountID
	At time.Time // when it can take effect
}

// Member is a member or an invitee.
type Member struct {
	Account    ident.AccountID
	Name       string // from the contacts or their profile
	Role       member.Role
	Status     string       // "member", "invited", or "removing": a removal waits for an admin
	Unverified bool         // the member's key is not yet verified against the account's certificates
	Joined     uint64       // index of the commit that admitted them; 0: invited
	Invitation member.Reach // delivery state of their invitation; "" for the group's creator

	NameUnconfirmed bool // Name was passed on by an admin
	Namesake        bool
	Moving          bool // an invitee who was in the stranded group that this one continues
}

// Link is an open invitation by link.
type Link struct {
	Serial  uint64
	Expires time.Time
	Uses    int             // remaining
	Link    string          // its text on the device that created it; "" elsewhere or if that was interrupted
	Maker   ident.AccountID // zero: not known
}

// Pending is an uncommitted change or an unanswered request.
type Pending struct {
	// Kind is "add", "remove", "role", "info", "rekey", "invite", "disband" or "leave" for a change by this
	// device, "request" or "return" for another account's request, or "join" for this account's self-join.
	Kind     string
	Account  ident.AccountID
	Name     string // of Account
	Namesake bool
	Since    time.Time
	Cause    string // why the last attempt failed, or ""
	// Held means that an admin must approve the request, return or join. For a join, Cause gives the reason.
	Held bool
}

// Invitation is an invitation that this account received.
type Invitation struct {
	From    ident.AccountID
	Name    string // of the group
	Expires time.Time
}
