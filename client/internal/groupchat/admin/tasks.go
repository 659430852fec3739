package admin

import (
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
)

// markerRation is due when the leaf keys in the log no longer exceed their rate.
var markerRation = &member.Task[member.None]{Kind: "ration"}

// markerSince notes the history that a member's rejoin grants.
var markerSince = &member.AccountTask[historyGrant]{Kind: "since/", Codec: member.FixedCodec[historyGrant](),
	Stale: member.NotRejoining[historyGrant]}

// Tasks returns the tasks that this package runs, and the markers that it declares.
func (c *Admin) Tasks() member.Tasks {
	return member.Tasks{
		member.TaskJudge:      c.approveRejoins,
		member.TaskRecoveries: c.checkRecoveries,
		member.TaskReinvite:   c.reinvite,
		markerRation:          nil,
		markerSince:           nil,
	}
}
