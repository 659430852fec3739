package takeover

import (
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
)

// taskTakeOver completes this device's take-over.
var taskTakeOver = &member.Task[member.None]{Kind: "take-over", NeedsKeys: true, Pressing: true}

// taskRecord stores the record of this account's take-over again after a restore of the cluster.
var taskRecord = &member.Task[member.None]{Kind: "record", NeedsKeys: true, Pressing: true, WhileStranded: true}

// taskFollow looks for the take-over that an account's invitation or reminder speaks of.
var taskFollow = &member.AccountTask[HeldInvitation]{Kind: "follow/", Codec: member.JSONCodec[HeldInvitation](), Pressing: true,
	WhileStranded: true}

// Tasks returns the tasks that this package runs.
func (c *TakeOvers) Tasks() member.Tasks {
	return member.Tasks{
		taskTakeOver:        c.completeTakeOver,
		member.TaskContinue: c.continueStranded,
		taskRecord:          c.recordAgain,
		taskFollow:          c.followTakeOver,
	}
}
