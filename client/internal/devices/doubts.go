package devices

import (
	"bytes"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A former device that restores the account finds changes that were made without it. They may be a thief's, or the owner's
// on a later device. Only the user knows, so each field gets the value that does the least harm until the user answers.

// A doubt is a change that is undone only if somebody else had the account.
type doubt struct {
	Field     devicesync.Field `json:"field"`
	Subject   []byte           `json:"subject"`
	Changed   []byte           `json:"changed"`
	Undone    []byte           `json:"undone"`
	Meanwhile []byte           `json:"meanwhile"`
}

func newDoubt(f watchedField, subject string, changed, undone []byte) doubt {
	d := doubt{Field: f.Field, Subject: []byte(subject), Changed: changed, Undone: undone, Meanwhile: undone}
	if f.kind == LeftSetting {
		// The two values differ, so one is the more private.
		d.Meanwhile = devicesync.Bool(f.Field == devicesync.SettingQuiet)
	}
	return d
}

// suspend sets the value that holds until the answer. A scheduled message moves to a field from which no release sends it.
func (d doubt) suspend(docs *devicesync.Replica, now unixms.Time) error {
	if d.Field == devicesync.ScheduledMessage {
		if err := docs.Set(now, devicesync.ScheduledHeld, string(d.Subject), d.Changed); err != nil {
			return err
		}
	}
	return docs.Set(now, d.Field, string(d.Subject), d.Meanwhile)
}

// settle sets the value that the answer calls for, unless the user has chosen another since.
func (d doubt) settle(docs *devicesync.Replica, now unixms.Time, intruder bool) error {
	subject := string(d.Subject)
	if value, ok := docs.Get(d.Field, subject); !ok || !bytes.Equal(value, d.Meanwhile) {
		return nil
	}
	switch {
	case d.Field == devicesync.ScheduledMessage && intruder:
		return docs.Remove(now, d.Field.Doc, subject)
	case d.Field == devicesync.ScheduledMessage:
		return errors.Join(docs.Set(now, d.Field, subject, d.Changed), docs.Set(now, devicesync.ScheduledHeld, subject, nil))
	case intruder:
		return docs.Set(now, d.Field, subject, d.Undone)
	}
	return docs.Set(now, d.Field, subject, d.Changed)
}

// heldMessages returns a doubt for each held message. Any device can settle those, since the one that held them may be gone.
func (c *Manager) heldMessages(tx *store.Tx) (doubts []doubt) {
	docs := c.core.Docs(tx)
	for _, subject := range docs.Subjects(devicesync.Scheduled) {
		if held, _ := docs.Get(devicesync.ScheduledHeld, subject); len(held) > 0 {
			doubts = append(doubts, doubt{Field: devicesync.ScheduledMessage, Subject: []byte(subject), Changed: held})
		}
	}
	return doubts
}

// AsksAboutIntruder reports whether the user has yet to say whether somebody else had the account.
func (c *Manager) AsksAboutIntruder(tx *store.Tx) bool {
	r := LoadReview(tx)
	return len(r.Doubts)+len(c.heldMessages(tx)) > 0 || slices.ContainsFunc(r.Leftovers, func(l Leftover) bool { return l.Asked })
}

// AnswerReview implements client.Client.AnswerLeftovers.
func (c *Manager) AnswerReview(tx *store.Tx, fx *core.Effects, intruder bool) error {
	r := LoadReview(tx)
	r.Doubts = append(c.heldMessages(tx), r.Doubts...)
	var touched []devicesync.Touched
	for _, d := range slices.Backward(r.Doubts) { // a later recovery has found the values that an earlier one set
		if err := d.settle(c.core.Docs(tx), unixms.Of(fx.Now), intruder); err != nil {
			return err
		}
		touched = append(touched, devicesync.Touched{Doc: d.Field.Doc, Subject: string(d.Subject)})
	}
	var listed []Leftover
	for _, l := range r.Leftovers {
		if l.Asked && !intruder {
			continue
		}
		l.Undone = l.Undone || (l.Asked && r.Doubted(l))
		l.Asked = false
		listed = append(listed, l)
	}
	r.Leftovers, r.Doubts = listed, nil
	metaReview.Set(tx, r)
	fx.Kick(c.core.Me)
	fx.Emit(core.Event{Kind: core.EventAccount, Text: "devices"})
	return c.docs.ApplyMerged(tx, fx, touched)
}

// Doubted reports whether the answer decides about undoing l.
func (r Review) Doubted(l Leftover) bool {
	return slices.ContainsFunc(r.Doubts, func(d doubt) bool { return d.Field == l.Field && bytes.Equal(d.Subject, l.Subject) })
}
