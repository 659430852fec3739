package successor

import (
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
)

// TaskDeposit deposits an account's invitation. It is held until the record is stored.
var TaskDeposit = &member.AccountTask[Deposit]{Kind: "deposit/", Codec: member.JSONCodec[Deposit](), Pressing: true,
	Stale: func(_ *store.Tx, g *member.Group, who ident.AccountID, _ Deposit) bool {
		return g.OpenInvite(who) == nil
	}}

// Deposit is the JSON of TaskDeposit.
type Deposit struct {
	For        ident.AccountID
	Invitation []byte
}

// Tasks returns the tasks that this package runs.
func (c *Successors) Tasks() member.Tasks {
	return member.Tasks{member.TaskLookout: c.keepLookout, TaskDeposit: c.deposit}
}
