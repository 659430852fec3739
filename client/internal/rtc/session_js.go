package rtc

import (
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/internal/fault"
)

// session is never created in a browser, where pion only wraps the WebRTC of a page.
type session struct {
	call.Session
	connected atomic.Bool
}

func newSession(*Endpoint, call.Link) (*session, error) {
	return nil, fault.New(fault.Unavailable, "start media", "in a browser, the page must supply the media")
}

func (*session) writeAudio([]byte, time.Duration) {}
func (*session) writeVideo([]byte)                {}
func (*session) requestKeyFrame()                 {}
