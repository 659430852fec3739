package content

import (
	"google.golang.org/protobuf/proto"

	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// How long nodes keep mail, in seconds.
const (
	// ShortestTTL is the TTL of a message where keep-days is lowest, and of any message from a release without that
	// limit.
	ShortestTTL = 14 * 24 * 3600
	// A typing indicator is soon out of date.
	typingTTL = 60
	// A message with an after-send timer is useless once that has run out. The slack covers clock skew and
	// transit.
	timerSlack = 60
)

// Life returns the TTL in seconds of a message with this encoded body: most, unless the message becomes useless
// sooner. An after-read timer does not shorten it, because an offline recipient may read it at any time.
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
