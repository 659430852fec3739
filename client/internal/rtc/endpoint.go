// Package rtc terminates WebRTC inside the client, for programs and the command line. An Endpoint sends the
// same Opus packets and VP8 frames to every participant of a call, and merges what they send into two queues.
// It opens no socket and looks at no network interface.
package rtc

import (
	"slices"
	"sync"

	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/internal/media/opus"
)

// An Endpoint implements call.Media. It is safe for concurrent use.
type Endpoint struct {
	// Audio and Video hold what has arrived. Without a reader, the oldest audio and the newest video are
	// dropped.
	Audio chan call.AudioPacket
	Video chan call.VideoFrame
	// KeyFrameWanted receives when a participant cannot decode the video.
	KeyFrameWanted chan struct{}

	mu       sync.Mutex
	sessions []*session
}

// NewEndpoint returns an endpoint without sessions.
func NewEndpoint() *Endpoint {
	return &Endpoint{Audio: make(chan call.AudioPacket, 256), Video: make(chan call.VideoFrame, 64),
		KeyFrameWanted: make(chan struct{}, 1)}
}

// Open implements call.Media.
func (e *Endpoint) Open(link call.Link) (call.Session, error) {
	s, err := newSession(e, link)
	if err != nil {
		return nil, err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.sessions = append(e.sessions, s)
	return s, nil
}

func (e *Endpoint) remove(s *session) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.sessions = slices.DeleteFunc(e.sessions, func(other *session) bool { return other == s })
}

func (e *Endpoint) each(do func(*session)) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, s := range e.sessions {
		if s.connected.Load() {
			do(s)
		}
	}
}

// WriteAudio pads and sends an Opus packet, unless it is malformed. The tunnel pads too, but a peer that lends it
// to its relay receives the bare packet.
func (e *Endpoint) WriteAudio(packet []byte) {
	if d := opus.Duration(packet); d > 0 {
		padded := opus.Pad(packet)
		e.each(func(s *session) { s.writeAudio(padded, d) })
	}
}

// WriteVideo sends a VP8 frame to the participants whose paths have room for it.
func (e *Endpoint) WriteVideo(frame []byte) { e.each(func(s *session) { s.writeVideo(frame) }) }

// RequestKeyFrame asks all participants for a key frame.
func (e *Endpoint) RequestKeyFrame() { e.each((*session).requestKeyFrame) }
