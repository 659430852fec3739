package admin

import (
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
)

// markerRation is due when the leaf keys in the log no longer exceed their rate.
var markerRation = &member.Task[member.None]{Kind: "ration"}

// markerSince notes the history that a member's rejoin grants.
var markerSince = &member.AccountTask[historyGrant]{Kind: "since/", Codec: member.FixedCodec[historyGrant](),
	Stale: member.NotRejoining[historyGrant]}

// markerAway keeps the day keys after a long absence, until the requests to rejoin have been repeated.
var markerAway = &member.Task[member.None]{Kind: "away"}

// markerWatched notes when this device last checked and reminded an account of watchList.
var markerWatched = &member.AccountTask[watched]{Kind: "watched/", Codec: member.FixedCodec[watched](),
	Stale: func(_ *store.Tx, g *member.Group, who ident.AccountID, note watched) bool {
		removed := note.Joined != 0 && note.Joined == g.State.LastMembership(who) // that marker has a due time
		return !g.Includes(who) && !removed
	}}

// markerNames notes this device's last proposal that lets accounts in.
var markerNames = &member.Task[[32]byte]{Kind: "names", Codec: member.FixedCodec[[32]byte](), NeedsKeys: true}

// Tasks returns the tasks that this package runs, and the markers that it declares.
func (c *Admin) Tasks() member.Tasks {
	return member.Tasks{
		member.TaskJudge:      c.approveRejoins,
		member.TaskRecoveries: c.checkRecoveries,
		member.TaskReinvite:   c.reinvite,
		member.TaskRemind:     c.remind,
		markerWatched:         nil,
		markerNames:           nil,
		markerAway:            nil,
		markerRation:          nil,
		markerSince:           nil,
	}
}
