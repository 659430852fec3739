package content

import (
	"google.golang.org/protobuf/proto"

	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// How long nodes keep mail, in seconds.
const (
	// MailTTL is the life of a message: a device that is away for longer has to be linked again.
	MailTTL = 14 * 24 * 3600
	// Who hears later that somebody types hears something that is not so any more.
	typingTTL = 60
	// A message that disappears some time after it was sent is of no use to who fetches it later. The rest is
	// for clocks that differ and for the way.
	timerSlack = 60
)

// Life returns how long nodes keep a message with this encoded body, in seconds: most, unless it is of no use
// for as long. What disappears after it was read lives like any other: nobody knows when a recipient that is
// away will read it.
func Life(body []byte, most uint32) uint32 {
	b := new(bodyv1.Body)
	if proto.Unmarshal(body, b) != nil {
		return most
	}
	if b.GetTyping() != nil {
		return typingTTL
	}
	if t := b.GetExpire(); t.GetMode() == bodyv1.Timer_MODE_AFTER_SEND && t.GetSeconds() > 0 {
		return min(t.GetSeconds(), most-timerSlack) + timerSlack
	}
	return most
}
