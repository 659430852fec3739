// Package successor finds, judges and follows the group that continues another after a take-over.
//
// The take-over is recorded in the succession log of the abandoned generation (log.go). Each device judges that record
// by the rules of package succession (judge.go). It looks before it writes to a group that may have been replaced, and
// daily while no admin is active (look.go). Following makes the account a member of the successor that lacks the keys
// (follow.go): package join then accepts its invitation, from mail or from a deposit (deposit.go), or asks the admins.
// A stranded group has a log of another kind (continuation.go).
package successor

import "github.com/starling-swarm/starling/client/internal/groupchat/member"

// Successors follows the take-overs of an account's groups.
type Successors struct{ *member.Engine }

// New returns a Successors.
func New(e *member.Engine) *Successors { return &Successors{e} }
