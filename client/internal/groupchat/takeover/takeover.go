// Package takeover continues a closed group whose admins are gone. Package succession has the rules.
//
// A member announces its claim and, unless an admin returns, creates a successor and invites all members (claim.go).
// Their devices check the claim before they show both groups as one conversation (follow.go).
package takeover

import (
	"github.com/starling-swarm/starling/client/internal/groupchat/admin"
	"github.com/starling-swarm/starling/client/internal/groupchat/join"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/groupchat/messages"
)

// TakeOvers makes and follows the take-overs of an account's groups.
type TakeOvers struct {
	*member.Engine
	messages *messages.Messages
	admin    *admin.Admin
	join     *join.Joiner
}

// New returns a TakeOvers.
func New(e *member.Engine, m *messages.Messages, a *admin.Admin, j *join.Joiner) *TakeOvers {
	return &TakeOvers{e, m, a, j}
}
