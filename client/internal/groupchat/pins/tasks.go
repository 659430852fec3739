// Package pins gets a group's pinned messages to a newcomer whose history does not reach back to them.
//
// A link that shares history does that. When its maker sees an admission by the link, it sends the newcomer the pinned messages
// directly (pass.go), so that no other member gains them. The newcomer has only that admin's word for each, and marks it
// (take.go).
package pins

import (
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// maxPins is the number of pinned messages that a newcomer gets, the most recently pinned first.
const maxPins = 50

// taskPass sends a newcomer the pinned messages. Its note is that account.
var taskPass = &member.AccountTask[ident.AccountID]{Kind: "pass-pins/", Codec: member.FixedCodec[ident.AccountID](), Pressing: true}

// taskTake adds the pinned messages that an account has sent.
var taskTake = &member.AccountTask[Parcel]{Kind: "take-pins/", Codec: member.JSONCodec[Parcel](), Pressing: true}

// A Parcel is the JSON of taskTake.
type Parcel struct {
	From ident.AccountID
	At   unixms.Time // when it arrived
	Pins []byte      // an encoded GroupReturn
}

// A Courier passes on and takes the pinned messages of an account's groups.
type Courier struct{ *member.Engine }

// New returns a Courier.
func New(e *member.Engine) *Courier { return &Courier{e} }

// Tasks returns the tasks that this package runs.
func (c *Courier) Tasks() member.Tasks { return member.Tasks{taskPass: c.pass, taskTake: c.take} }
