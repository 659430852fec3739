package call

import (
	"context"
	"net"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
)

// An AudioPacket is one Opus packet. Packets are delivered as they arrive, so they can be missing or out of
// order.
type AudioPacket struct {
	From ident.AccountID
	Link int    // a participant that reconnects has a new link, and new sequence numbers
	Seq  uint16 // wraps around
	Data []byte
}

// A VideoFrame is one VP8 frame. Frames are delivered in order, and after a loss they resume with a key
// frame.
type VideoFrame struct {
	From ident.AccountID
	Link int
	Time time.Duration // since the link's first frame
	Data []byte
}

// IsKeyFrame reports whether a VP8 frame can be decoded without earlier ones.
func IsKeyFrame(frame []byte) bool { return len(frame) > 0 && frame[0]&1 == 0 }

// Media is a WebRTC implementation, such as a browser.
type Media interface {
	// Open returns the peer connection for one participant. It must not block or call the client.
	Open(Link) (Session, error)
}

// A Session is one WebRTC peer connection. It has an Opus and a VP8 transceiver, in that order, and sends
// all its packets on its Link. The descriptions that it is given are built by the client and contain the
// only candidate; none of their text comes from the other side.
type Session interface {
	Offer(ctx context.Context) (sdp string, err error)
	Answer(ctx context.Context, offer string) (sdp string, err error)
	// Accept applies the answer to Offer.
	Accept(ctx context.Context, answer string) error
	Close() error
}

// A Link is the tunnel to one participant. Its addresses are constants that never appear on a network, and
// WriteTo ignores the address that it is given. Closing a link drops the participant.
type Link interface {
	net.PacketConn
	ID() int // unique within the client
	Account() ident.AccountID
	RemoteAddr() net.Addr
	// Connected reports to the client that the session's DTLS handshake is complete.
	Connected()
	// Congested reports whether outgoing packets are queuing up or being dropped.
	Congested() bool
}
