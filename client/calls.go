package client

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/client/internal/calls"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// EchoDelay is the delay with which a test call returns audio.
const EchoDelay = time.Second

// CallRoomRings is the Event.Text of an EventCall when the call of Event.Group begins to ring. See [call.Room.Rings].
const CallRoomRings = calls.RoomRings

// A Call is this device's part in a voice or video call. A device is in at most one call; further callers get
// a busy signal. Calls need Run, and their methods are safe for concurrent use.
//
// Unless call.Options names other media, a Call reads and writes Opus packets and VP8 frames. Package callio
// connects those to files.
type Call struct {
	c     *Client
	inner *calls.Call
}

// StartCall calls an account, or joins a group's call, which begins with its first participant. It returns
// without waiting for an answer, and approves the peer as Send does. If that account is calling, StartCall
// answers. A call to the own account is a test call: audio and video return through two relays.
//
// Errors: Exists (this device is in another call), Denied (the peer is blocked, or the account is not a
// member), Limited (the group's call is full), Invalid (the cluster has nodes without calls), Unavailable.
// Later failures end the call with a reason.
func (c *Client) StartCall(ctx context.Context, peer ident.Peer, opts call.Options) (*Call, error) {
	if err := c.checkWrite("start call", peer); err != nil {
		return nil, err
	}
	inner, err := c.calls.Start(ctx, peer, opts)
	if err != nil {
		return nil, err
	}
	return &Call{c, inner}, nil
}

// CurrentCall returns the call that rings or is in progress on this device, or nil.
func (c *Client) CurrentCall() *Call {
	if inner := c.calls.Current(); inner != nil {
		return &Call{c, inner}
	}
	return nil
}

// CallChanged returns a channel that is closed at the next change of the current call, its participants or
// their states, or when a group's call begins or ceases to ring. Obtain it before reading the state.
func (c *Client) CallChanged() <-chan struct{} { return c.calls.Changed.Watch() }

// IncomingCall waits until a direct call rings. Only approved contacts ring. Errors: ctx's.
func (c *Client) IncomingCall(ctx context.Context) (*Call, error) {
	for {
		changed := c.CallChanged()
		if current := c.CurrentCall(); current != nil && current.Info().State == call.Ringing {
			current.Ring()
			return current, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// GroupCalls returns the calls that are in progress in the account's groups. One that rings is not the current call:
// StartCall joins it, and [GroupHandle.DeclineCall] declines it.
func (c *Client) GroupCalls(ctx context.Context) ([]call.Room, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return c.calls.Rooms()
}

// DeclineCall stops the ringing of the group's call on all devices of the account. The group is not told, and the call
// can still be joined. Errors: NotFound (no call of the group rings).
func (g GroupHandle) DeclineCall(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return g.c.calls.Decline(g.id)
}

// Info returns the call's state and statistics. After the end it returns their last values.
func (c *Call) Info() call.Info { return c.inner.Info() }

// Ring tells the caller that this device rings, unless it has done so or the call is no longer ringing. It is needed
// only with [Config.ManualRinging]; IncomingCall calls it.
func (c *Call) Ring() { c.inner.Ring() }

// Answer accepts a ringing call. No relay sees this device's address before that. Errors: NotFound (it no
// longer rings).
func (c *Call) Answer(opts call.Options) error { return c.inner.Answer(opts) }

// Hangup ends the call, cancels it or declines it on all devices. It leaves a group's call.
func (c *Call) Hangup() { c.inner.Hangup() }

// Done returns a channel that is closed when the call has ended.
func (c *Call) Done() <-chan struct{} { return c.inner.Done }

// WaitActive returns once media flows; in a group, once this device has joined. Errors: NotFound (the call
// has ended; see Info), ctx's.
func (c *Call) WaitActive(ctx context.Context) error {
	for {
		changed := c.c.CallChanged()
		switch c.Info().State {
		case call.Active, call.Reconnecting:
			return nil
		case call.Ended:
			return c.ended()
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (c *Call) ended() error { return fault.New(fault.NotFound, "", "%s", c.Info().Reason.Text()) }

// SetSending tells the participants whether this device is muted and what its video shows.
func (c *Call) SetSending(s call.Sending) { c.inner.SetSending(s) }

// SetSuspended tells the participants whether the browser or the system has interrupted the call on this device.
func (c *Call) SetSuspended(on bool) { c.inner.SetSuspended(on) }

// silence is an Opus packet with 20 ms of silence.
var silence = []byte{0xf8, 0xff, 0xfe}

// WriteAudio sends an Opus packet to the connected participants without blocking. The caller paces the
// packets. They are padded to 164 bytes. Larger ones show their sizes to the relays, so use a constant bit rate
// for those. While the call is muted, silence is sent instead.
func (c *Call) WriteAudio(packet []byte) {
	if c.inner.Muted() {
		packet = silence
	}
	c.inner.Packets.WriteAudio(packet)
}

// WriteVideo sends a VP8 frame without blocking. The caller paces the frames. On a path that is too narrow,
// frames are dropped up to a later key frame.
func (c *Call) WriteVideo(frame []byte) { c.inner.Packets.WriteVideo(frame) }

// KeyFrameWanted receives when a participant needs a key frame.
func (c *Call) KeyFrameWanted() <-chan struct{} { return c.inner.Packets.KeyFrameWanted }

// Audio delivers the participants' audio. It holds 256 packets, and is never closed: see Done.
func (c *Call) Audio() <-chan call.AudioPacket { return c.inner.Packets.Audio }

// Video delivers the participants' video. It holds 64 frames, and is never closed: see Done.
func (c *Call) Video() <-chan call.VideoFrame { return c.inner.Packets.Video }
