package calls

import (
	"context"
	"crypto/rand"
	"slices"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/client/internal/callstate"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/rtc"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/calling/browsercall"
	"github.com/starling-swarm/starling/internal/calling/callwire"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/unixms"
)

// tickEvery is the interval at which deadlines are checked and statuses sent.
const tickEvery = 200 * time.Millisecond

// A Call is this device's part in one call. Its exported methods are safe for concurrent use; the others
// need Calls.mu.
type Call struct {
	e      *Calls
	peer   ident.Peer
	self   callstate.Endpoint
	route  *route
	ctx    context.Context
	cancel context.CancelFunc
	wake   chan struct{} // a link or the route has news
	flags  atomic.Uint32 // callwire.Flags
	paused atomic.Bool   // see SetSuspended

	Packets *rtc.Endpoint // unused if the user has supplied the media
	Done    chan struct{}

	id                    ident.MessageID
	startedAt             unixms.Time
	seq                   envelope.Seq // of the invitation in the own mailbox
	outgoing, video, test bool
	announced             bool // the others may know this device's address
	unaccepted            bool // the callee has never shown that it accepts this account
	rang                  bool // the caller was told that this device rings
	media                 call.Media
	members               []*member   // exactly one, unless room is set
	room                  *attendance // nil unless it is a group call
	echo                  *member     // the far end of a test call
	cause                 error
	address               callwire.Address // the last that was signalled
	logged                call.State
	shown                 call.Info
	final                 *call.Info
}

func (e *Calls) newCall(peer ident.Peer) *Call {
	c := &Call{e: e, peer: peer, wake: make(chan struct{}, 1), Packets: rtc.NewEndpoint(),
		Done: make(chan struct{})}
	rand.Read(c.self[:])
	c.ctx, c.cancel = context.WithCancel(e.ctx)
	c.route = e.newRoute(c.wake)
	return c
}

// use applies the user's choices, and lets the device contact its relay.
func (c *Call) use(opts call.Options) {
	if c.media = opts.Media; c.media == nil {
		c.media = c.Packets
	}
	if m, ok := c.media.(browsercall.Lender); ok {
		c.route.lends.Store(m.Lends())
	}
	if opts.Video {
		c.flags.Store(uint32(callwire.Camera))
	}
	c.route.want()
}

// begin makes c the current call.
func (c *Call) begin() {
	c.e.current = c
	c.e.wg.Go(func() { c.route.run(c.ctx) })
	c.e.wg.Go(c.run)
	c.settle()
}

func (c *Call) run() {
	tick := time.NewTicker(tickEvery)
	defer tick.Stop()
	for last := time.Now(); ; {
		select {
		case <-tick.C:
		case <-c.wake:
		case <-c.ctx.Done():
			return
		}
		c.route.sendStatus(c.statusFlags())
		c.e.locked(func() {
			late := time.Since(last) - 2*tickEvery
			last = time.Now()
			if c.final == nil {
				c.tick(late)
				c.settle()
			}
		})
	}
}

func (c *Call) statusFlags() callwire.Flags {
	flags := callwire.Flags(c.flags.Load())
	if c.paused.Load() {
		flags |= callwire.Suspended
	}
	return flags
}

func (c *Call) tick(late time.Duration) {
	if c.route.lends.Load() {
		c.tickLender(late)
	}
	address, relayed := c.route.address()
	for _, m := range c.members {
		m.tick(relayed)
	}
	if c.room != nil {
		c.tickGroup(address, relayed)
	} else if relayed && c.announced && address != c.address {
		c.address = address
		c.signal(c.members[0], moveSignal(address))
	}
}

func (c *Call) state() call.State {
	if c.room != nil {
		return c.room.state
	}
	return c.members[0].State
}

// settle follows every change. It ends what is over, and tells those who watch.
func (c *Call) settle() {
	if c.final != nil {
		return
	}
	if c.room != nil {
		c.dropEnded()
	}
	if c.echo != nil && c.echo.State == call.Ended {
		c.fail(c.echo.Reason, c.cause)
	}
	if c.room == nil && c.members[0].Rings {
		c.unaccepted = false
	}
	state := c.state()
	if state == call.Ended {
		c.finish()
		return
	}
	if state != c.logged {
		c.logged = state
		c.emit(string(state))
	}
	same := func(a, b call.Participant) bool {
		return a.Link == b.Link && a.State == b.State && a.Sending == b.Sending && a.Suspended == b.Suspended
	}
	if old, info := c.shown, c.info(); old.State != state || old.Rings != info.Rings || old.ID != info.ID ||
		old.Sending != info.Sending || old.Relay != info.Relay || old.Transport != info.Transport ||
		!slices.EqualFunc(old.Participants, info.Participants, same) {
		c.shown = info
		c.e.Changed.Fire()
	}
}

// finish releases the call's resources. If the call has ended, it also records and signals that.
func (c *Call) finish() {
	info := c.info()
	ended := info.State == call.Ended
	info.State, info.EndedAt = call.Ended, time.Now()
	c.final, c.e.current = &info, nil
	for _, m := range c.members {
		m.close()
	}
	if c.echo != nil {
		c.echo.close()
	}
	if ended {
		if c.room != nil {
			c.leave()
		} else if !c.test {
			c.recordEnd()
		}
		c.emit(core.CallEnded + string(info.Reason))
	}
	c.cancel()
	close(c.Done)
	c.e.Changed.Fire()
}

func (c *Call) emit(text string) {
	event := core.Event{Kind: core.EventCall, Text: text}
	if group, ok := c.peer.(ident.GroupID); ok {
		event.Group = &group
	} else {
		id := ident.AccountID(c.peer.Key())
		event.Contact = &id
	}
	c.e.update(func(_ *store.Tx, fx *core.Effects) error {
		fx.Emit(event)
		return nil
	})
}

func (c *Call) info() call.Info {
	if c.final != nil {
		return *c.final
	}
	info := call.Info{ID: c.id, Peer: c.peer, Outgoing: c.outgoing, Video: c.video, Test: c.test,
		State: c.state(), Cause: c.cause, StartedAt: c.startedAt.Time(), Lent: c.route.lends.Load(),
		Sending: sendingOf(callwire.Flags(c.flags.Load()))}
	if c.room != nil {
		info.Reason, info.ConnectedAt = c.room.reason, c.room.joinedAt
	} else {
		m := c.members[0]
		info.Rings, info.Reason, info.ConnectedAt = m.Rings, m.Reason, m.ConnectedAt
		info.Unaccepted = c.unaccepted && m.State == call.Calling
		if c.unaccepted && m.Reason == call.NoAnswer {
			info.Cause = fault.New(fault.Denied, "", "they have not accepted you as a contact yet, so the call did not ring")
		}
	}
	for _, m := range c.members {
		if m.link != nil && (c.room != nil || m.link.hasTunnel()) {
			flags, stats := m.link.report()
			info.Participants = append(info.Participants, call.Participant{Account: m.account,
				Link: m.link.id, State: m.State, Sending: sendingOf(flags), Stats: stats, Lent: m.lends,
				Suspended: flags&callwire.Suspended != 0})
		}
	}
	c.route.describe(&info)
	return info
}

// fail ends the call for a reason on this device.
func (c *Call) fail(why call.Reason, cause error) {
	if c.state() == call.Ended {
		return
	}
	c.cause = cause
	for _, m := range c.members {
		m.Fail(time.Now(), why)
	}
	if c.room != nil {
		c.room.state, c.room.reason = call.Ended, why
	}
}

func (c *Call) hangup() {
	if c.room != nil {
		c.fail(call.HungUp, nil)
	} else {
		c.members[0].Hangup(time.Now())
	}
}

// checkPermission ends what the user's contacts and groups no longer allow.
func (c *Call) checkPermission() {
	if err := c.e.core.Keys.CheckActive("call"); err != nil {
		c.fail(call.Removed, err)
	} else if c.room != nil {
		c.reconcile()
	} else if !c.test && !c.e.mayTalkTo(c.members[0].account) {
		c.fail(call.Removed, nil)
	}
}

// Info returns the state of the call.
func (c *Call) Info() (info call.Info) {
	c.e.locked(func() { info = c.info() })
	return info
}

// Answer accepts a ringing call. Errors: NotFound (it does not ring).
func (c *Call) Answer(opts call.Options) (err error) {
	c.e.locked(func() {
		if c.final != nil || c.state() != call.Ringing {
			err = fault.New(fault.NotFound, "answer call", "it no longer rings on this device")
			return
		}
		c.answer(opts)
	})
	return err
}

// Ring tells the caller that this device rings.
func (c *Call) Ring() {
	c.e.locked(func() {
		if c.final == nil && c.state() == call.Ringing && !c.rang {
			c.e.update(c.queueRinging)
		}
	})
}

// Hangup ends, cancels or declines the call.
func (c *Call) Hangup() {
	c.e.locked(func() {
		if c.final == nil {
			c.hangup()
			c.settle()
		}
	})
}

// SetSending tells the participants what this device sends.
func (c *Call) SetSending(s call.Sending) {
	var flags callwire.Flags
	for flag, on := range map[callwire.Flags]bool{callwire.Muted: s.Muted, callwire.Camera: s.Camera,
		callwire.Screen: s.Screen} {
		if on {
			flags |= flag
		}
	}
	c.flags.Store(uint32(flags))
	notify.Wake(c.wake)
}

// SetSuspended tells the participants whether the call is interrupted on this device.
func (c *Call) SetSuspended(on bool) {
	c.paused.Store(on)
	notify.Wake(c.wake)
}

// Muted reports whether the user has muted the call. It does not wait for a lock.
func (c *Call) Muted() bool { return callwire.Flags(c.flags.Load())&callwire.Muted != 0 }

func sendingOf(f callwire.Flags) call.Sending {
	return call.Sending{Muted: f&callwire.Muted != 0, Camera: f&callwire.Camera != 0,
		Screen: f&callwire.Screen != 0}
}
