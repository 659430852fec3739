// Package rebase repairs closed groups after a restore of the cluster or a damaged disk, which take commits from their logs.
//
// Each device compares its log with the nodes' until they have it (compare.go). The first one that keeps the lost commits stores
// them again (replay.go, refill.go), and an admin's device confirms that (confirm.go). If the nodes' log continues differently,
// or nobody has the commits, the device moves to the nodes' log (branch.go), and admins repeat the lost changes (lost.go,
// lost_guests.go).
package rebase

import (
	"github.com/starling-swarm/starling/client/internal/groupchat/admin"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
)

// A Rebaser repairs the groups of an account.
type Rebaser struct {
	*member.Engine
	admin *admin.Admin
}

// New returns a Rebaser.
func New(e *member.Engine, a *admin.Admin) *Rebaser {
	return &Rebaser{e, a}
}

// A comparison is one attempt to bring this device's log of a group in line with the nodes'.
type comparison struct {
	*member.Mailbox
	c        *Rebaser
	replayed bool // this attempt has stored commits again
}
