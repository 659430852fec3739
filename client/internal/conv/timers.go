package conv

import (
	"math"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Timer is the setting for disappearing messages. The zero Timer is off.
type Timer struct {
	After     time.Duration // whole seconds
	AfterRead bool          // start when a message is read, not when it is sent
}

// Body returns the timer in the form used in message bodies.
func (t Timer) Body() *bodyv1.Timer {
	switch {
	case t.After <= 0:
		return &bodyv1.Timer{Mode: bodyv1.Timer_MODE_OFF}
	case t.AfterRead:
		return &bodyv1.Timer{Mode: bodyv1.Timer_MODE_AFTER_READ, Seconds: uint32(t.After / time.Second)}
	}
	return &bodyv1.Timer{Mode: bodyv1.Timer_MODE_AFTER_SEND, Seconds: uint32(t.After / time.Second)}
}

// TimerOfBody is the inverse of Body. A nil b yields a timer that is off.
func TimerOfBody(b *bodyv1.Timer) *Timer {
	t := Timer{After: time.Duration(b.GetSeconds()) * time.Second,
		AfterRead: b.GetMode() == bodyv1.Timer_MODE_AFTER_READ}
	return &t
}

// Check validates the timer's duration. Errors: Invalid.
func (t Timer) Check() error {
	if t.After < 0 || t.After > devicesync.MaxTimer*time.Second || t.After > 0 && t.After < time.Second {
		return fault.New(fault.Invalid, "set timer", "%s, want a second to %d days", t.After,
			devicesync.MaxTimer/86_400)
	}
	return nil
}

// TimerOf returns the timer of the conversation with an account.
func (c *Conversations) TimerOf(tx *store.Tx, peer ident.AccountID) Timer {
	t := devicesync.UnpackTimer(c.core.Docs(tx).Number(devicesync.ContactTimer, string(peer[:])))
	return Timer{After: time.Duration(t.Seconds) * time.Second,
		AfterRead: t.Mode == devicesync.TimerAfterRead}
}

// Timer applies a timer that either side set. Every device sees the message that sets it, and the largest packed
// value wins.
func (c *Conversations) Timer(tx *store.Tx, fx *core.Effects, s Origin, t *bodyv1.Timer) {
	peer, err := ident.ParseAccountID(s.Conversation)
	if err != nil {
		return
	}
	if s.By != c.core.Me {
		if p, err := c.people.Get(tx, peer); err != nil || !p.Approved {
			return
		}
	}
	if s.Stamp.At < 0 || s.Stamp.At/1000 > math.MaxUint32 {
		return
	}
	v := devicesync.Timer{SetAt: uint32(s.Stamp.At / 1000), Seconds: t.GetSeconds()}
	switch t.GetMode() {
	case bodyv1.Timer_MODE_AFTER_SEND:
		v.Mode = devicesync.TimerAfterSend
	case bodyv1.Timer_MODE_AFTER_READ:
		v.Mode = devicesync.TimerAfterRead
	default:
		v.Seconds = 0
	}
	last := devicesync.UnpackTimer(c.core.Docs(tx).Number(devicesync.ContactTimer, string(peer[:])))
	if v.SetAt < last.SetAt && unixms.Time(last.SetAt)*1000 > latest(unixms.Of(fx.Now)).Add(dateSlack) {
		v.SetAt = last.SetAt + 1 // a timer that was set with a clock ahead must not outlast this one
	}
	if v.Seconds > devicesync.MaxTimer || c.core.Docs(tx).Raise(devicesync.ContactTimer, string(peer[:]),
		v.Pack()) != nil {
		return
	}
	if c.core.Docs(tx).Number(devicesync.ContactTimer, string(peer[:])) == v.Pack() { // otherwise a later one holds
		tx.AddContactChange(peer, store.ContactChange{At: unixms.Of(fx.Now), Timer: v.Pack(), Mine: s.By == c.core.Me})
	}
	if c.core.SaveDocuments(tx) == nil {
		c.ConversationChanged(fx, s.Conversation)
	}
}

// EndTimer turns the timer off for this account only, when the contact is removed.
func (c *Conversations) EndTimer(tx *store.Tx, peer ident.AccountID, now unixms.Time) error {
	last := devicesync.UnpackTimer(c.core.Docs(tx).Number(devicesync.ContactTimer, string(peer[:])))
	if last.Mode == devicesync.TimerOff {
		return nil
	}
	off := devicesync.Timer{SetAt: max(uint32(now/1000), last.SetAt+1)}
	return c.core.Docs(tx).Raise(devicesync.ContactTimer, string(peer[:]), off.Pack())
}

// ExpireOf returns the timer for a new message to peer: own if it is not nil, else the conversation's.
func (c *Conversations) ExpireOf(tx *store.Tx, peer ident.AccountID, own *Timer) *bodyv1.Timer {
	t := c.TimerOf(tx, peer)
	if own != nil {
		t = *own
	}
	if t.After <= 0 {
		return nil
	}
	return t.Body()
}

// SetExpiry sets when m disappears. The timer starts when the cluster stored m, or when m was read, and never
// while m is queued. SetExpiry returns false if m has already expired.
func (c *Conversations) SetExpiry(tx *store.Tx, m *store.Message, t *bodyv1.Timer, now unixms.Time) bool {
	if t == nil || t.GetSeconds() == 0 || t.GetSeconds() > devicesync.MaxTimer {
		return true
	}
	after := 1000 * unixms.Time(t.GetSeconds())
	switch afterRead := t.GetMode() == bodyv1.Timer_MODE_AFTER_READ; {
	case !afterRead && t.GetMode() != bodyv1.Timer_MODE_AFTER_SEND:
	case m.Mine && m.StoredAt == 0:
		m.ExpireAfter = t.GetSeconds()
	case m.Mine || !afterRead:
		m.ExpiresAt = min(m.StoredAt, now) + after
	default:
		m.ExpireAfter = t.GetSeconds()
		c.startIfRead(tx, m, now)
	}
	return m.ExpiresAt == 0 || m.ExpiresAt > now
}

// RestartTimer makes an own disappearing message last for at least its timer from start.
func (c *Conversations) RestartTimer(fx *core.Effects, m *store.Message, start unixms.Time) {
	if m.ExpireAfter != 0 {
		m.ExpiresAt = max(m.ExpiresAt, start+1000*unixms.Time(m.ExpireAfter))
		fx.Then(c.Timed.Fire)
	}
}

// startIfStored starts the timer of an own message that is stored, and reports whether it has. It stops the timer of
// one that is queued again.
func startIfStored(m *store.Message) bool {
	switch {
	case m.ExpireAfter == 0:
	case m.StoredAt == 0 && m.State == store.StateFailed: // it has a timer if a removed device may have stored it
	case m.StoredAt == 0:
		m.ExpiresAt = 0
	case m.ExpiresAt == 0:
		m.ExpiresAt = m.StoredAt + 1000*unixms.Time(m.ExpireAfter)
		return true
	}
	return false
}

// startIfRead starts the after-read timer of a received message if the account has read it.
func (c *Conversations) startIfRead(tx *store.Tx, m *store.Message, now unixms.Time) {
	if upTo, at := c.read(tx, m.Conversation); m.MailboxSeq <= upTo && m.StoredAt <= at {
		m.ExpiresAt = c.readAt(tx, m, now) + 1000*unixms.Time(m.ExpireAfter)
	}
}

// Read starts the after-read timers of messages up to upTo, and shares the start time with the other devices.
func (c *Conversations) Read(tx *store.Tx, fx *core.Effects, conversation string, upTo envelope.Seq) error {
	now := unixms.Of(fx.Now)
	if !tx.StartTimers(conversation, upTo, now) {
		return nil
	}
	fx.Then(c.Timed.Fire)
	marks := append(c.readMarks(tx, conversation), devicesync.ReadMark{UpTo: upTo, At: now})
	return c.core.Docs(tx).Set(now, devicesync.ConvReadMarks, SubjectOf(conversation),
		devicesync.PackReadMarks(marks))
}

func (c *Conversations) readMarks(tx *store.Tx, conversation string) []devicesync.ReadMark {
	b, _ := c.core.Docs(tx).Get(devicesync.ConvReadMarks, SubjectOf(conversation))
	return devicesync.UnpackReadMarks(b)
}

// readAt returns when m, which is marked read, was read; or now if no device recorded the time.
func (c *Conversations) readAt(tx *store.Tx, m *store.Message, now unixms.Time) unixms.Time {
	for _, mark := range c.readMarks(tx, m.Conversation) {
		if mark.UpTo >= m.MailboxSeq && m.StoredAt <= latest(mark.At) {
			return min(mark.At, now)
		}
	}
	return now
}

// startTimers starts the timers of messages that another device has read.
func (c *Conversations) startTimers(tx *store.Tx, fx *core.Effects, conversation string) {
	now, started := unixms.Of(fx.Now), false
	for _, mark := range c.readMarks(tx, conversation) {
		upTo := tx.Reached(conversation, mark.UpTo, latest(mark.At))
		started = tx.StartTimers(conversation, upTo, min(mark.At, now)) || started
	}
	started = tx.StartTimers(conversation, c.ReadUpTo(tx, conversation), now) || started
	if started {
		fx.Then(c.Timed.Fire)
	}
}

// TimerOfSeconds returns a timer of n seconds that starts when a message is sent.
func TimerOfSeconds(n uint32) Timer { return Timer{After: time.Duration(n) * time.Second} }
