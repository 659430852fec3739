package join

import (
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/internal/ident"
)

// markerDrawn means that a contact's invitation was accepted automatically.
var markerDrawn = &member.AccountTask[member.None]{Kind: "drawn/"}

// markerReminders notes the accounts that have said that they are admins.
var markerReminders = &member.Task[reminders]{Kind: "reminders", Codec: member.JSONCodec[reminders]()}

type reminders struct {
	From    []ident.AccountID // newest first
	AskedAt int               `json:",omitempty"` // the length of the log when an outdated refusal last caused a request
}

// taskRefusal checks the answer of such an account that this one was removed.
var taskRefusal = &member.AccountTask[refusal]{Kind: "refusal/", Codec: member.JSONCodec[refusal](), Pressing: true}

// Tasks returns the tasks that this package runs, and the markers that it declares.
func (c *Joiner) Tasks() member.Tasks {
	return member.Tasks{
		member.TaskAsk:    c.askDevices,
		member.TaskSpare:  c.comeBack,
		member.TaskReturn: c.askAdmins,
		member.TaskLook:   c.review,
		taskRefusal:       c.checkRefusal,
		markerDrawn:       nil,
		markerReminders:   nil,
	}
}
