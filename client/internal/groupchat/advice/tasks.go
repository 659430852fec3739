package advice

import (
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/internal/unixms"
)

// taskAdmins brings markerAdmins up to date, and tells an admin that the others are inactive.
var taskAdmins = &member.Task[member.None]{Kind: "check-admins", NeedsKeys: true}

// markerAdmins notes, for an admin, the activity of each admin and the roles that rejoins have ended.
var markerAdmins = &member.Task[adminHistory]{Kind: "admins", Codec: member.JSONCodec[adminHistory](), NeedsKeys: true}

// markerLeafSent notes when another admin last sent a leaf key.
var markerLeafSent = &member.AccountTask[unixms.Time]{Kind: "leaf-sent/", Codec: member.NumberCodec[unixms.Time](),
	Stale: member.NotMember[unixms.Time]}

// Tasks returns the tasks that this package runs, and the markers that it declares.
func (c *Advisor) Tasks() member.Tasks {
	return member.Tasks{taskAdmins: c.checkAdmins, markerAdmins: nil, markerLeafSent: nil}
}
