// Package takeover continues a closed group whose admins are gone. Package succession has the rules.
//
// A member announces its claim (claim.go). Unless an admin returns, it creates a successor, invites all members, and stores
// the record that package successor follows (complete.go). Invitations and reminders make the members' devices look for
// that record at once (follow.go). restored.go stores a lost record again.
//
// It also continues the groups of a lost cluster (stranded*.go).
package takeover

import (
	"github.com/starling-swarm/starling/client/internal/groupchat/admin"
	"github.com/starling-swarm/starling/client/internal/groupchat/join"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/groupchat/messages"
	"github.com/starling-swarm/starling/client/internal/groupchat/successor"
)

// TakeOvers makes and follows the take-overs of an account's groups.
type TakeOvers struct {
	*member.Engine
	successors *successor.Successors
	messages   *messages.Messages
	admin      *admin.Admin
	join       *join.Joiner
}

// New returns a TakeOvers.
func New(e *member.Engine, s *successor.Successors, m *messages.Messages, a *admin.Admin, j *join.Joiner) *TakeOvers {
	return &TakeOvers{e, s, m, a, j}
}
