package backfill

import (
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/internal/ident"
)

// markerAsked notes the gap for which a member was asked for day keys, until it answers.
var markerAsked = &member.AccountTask[member.Gap]{Kind: "asked/", Codec: member.JSONCodec[member.Gap]()}

// markerLatecomer notes the day on which a member was invited who has recently come to a continued group.
var markerLatecomer = &member.AccountTask[uint32]{Kind: "latecomer/", Codec: member.FixedCodec[uint32]()}

// taskLend answers an account's request for day keys. Its note is that account.
var taskLend = &member.AccountTask[ident.AccountID]{Kind: "lend/", Codec: member.FixedCodec[ident.AccountID](), Pressing: true}

// taskRead reads a gap with the day keys that a member has sent.
var taskRead = &member.AccountTask[Loan]{Kind: "loan/", Codec: member.JSONCodec[Loan](), Pressing: true}

// A Loan is the JSON of taskRead.
type Loan struct {
	Gap  member.Gap
	Keys []byte // from groups.State.LendDays
}

// Tasks returns the tasks that this package runs, and the markers that it declares.
func (c *Backfiller) Tasks() member.Tasks {
	return member.Tasks{
		member.TaskBorrow: c.ask,
		taskLend:          c.lend,
		taskRead:          c.read,
		markerAsked:       nil,
		markerLatecomer:   nil,
	}
}
