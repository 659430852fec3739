package client_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

const siblingTimer = 3 * time.Hour

// queuedOnPhone is an account whose phone has queued a disappearing message, which its siblings show. Only the tablet
// is online.
type queuedOnPhone struct {
	phone, tablet, laptop, bob *device
	id                         ident.MessageID
}

func queueOnPhone(t *testing.T, m mailboxes) queuedOnPhone {
	t.Helper()
	var gate atomic.Bool
	gate.Store(true)
	tablet, words := create(t, m, "Alice")
	bob, _ := create(t, m, "Bob")
	befriend(t, tablet, bob)
	phone := link(t, m, tablet, words, "phone").behind(t, &gate)
	laptop := link(t, m, tablet, words, "laptop").behind(t, &gate)
	time.Sleep(time.Minute)
	gate.Store(false)
	s, err := phone.Send(t.Context(), bob.id(), client.Outgoing{Text: "brief",
		Expire: &client.Timer{After: siblingTimer}})
	must(t, err)
	laptop = laptop.behind(t, &gate) // ends its subscriptions
	must(t, tablet.ShowQueuedFrom(phone.Client, s.ID))
	must(t, laptop.ShowQueuedFrom(phone.Client, s.ID))
	return queuedOnPhone{phone, tablet, laptop, bob, s.ID}
}

// revokePhone returns the time of the revocation, after both siblings have marked the message as failed.
func (q queuedOnPhone) revokePhone(t *testing.T) time.Time {
	t.Helper()
	must(t, q.tablet.Device(q.phone.Account().Device).Revoke(patient(t)))
	at := time.Now()
	time.Sleep(time.Hour)
	must(t, q.laptop.MergeFrom(q.tablet.Client, q.id))
	for _, d := range []*device{q.tablet, q.laptop} {
		if got, _ := d.only(t, q.id); got.State != client.StateFailed {
			t.Fatalf("%s: got the state %v, want failed", d.cfg.Label, got.State)
		}
	}
	return at
}

// checkTimer requires that the message disappears from both siblings one timer after start.
func (q queuedOnPhone) checkTimer(t *testing.T, start time.Time) {
	t.Helper()
	for _, offset := range []time.Duration{-2 * time.Minute, 2 * time.Minute} {
		time.Sleep(time.Until(start.Add(siblingTimer + offset)))
		for _, d := range []*device{q.tablet, q.laptop} {
			if _, shown := d.only(t, q.id); shown != (offset < 0) {
				t.Errorf("%s, %v after the expiry: shown is %v", d.cfg.Label, offset, shown)
			}
		}
	}
}

// The siblings cannot know whether the message arrived, so they must not keep it forever.
func TestMessageQueuedOnARemovedDeviceDisappears(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		q := queueOnPhone(t, m)
		time.Sleep(time.Hour)
		q.checkTimer(t, q.revokePhone(t))
	})
}

func TestResendRestartsTheTimerOnASibling(t *testing.T) {
	testenv.Extended(t)
	for name, receiptFirst := range map[string]bool{"record first": false, "receipt first": true} {
		t.Run(name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T, m mailboxes) {
				q := queueOnPhone(t, m)
				q.revokePhone(t)
				s, err := q.tablet.Message(client.Ref{Author: q.tablet.id(), ID: q.id}).Resend(t.Context())
				must(t, err)
				q.bob.message(t, "brief")
				time.Sleep(time.Hour)
				if receiptFirst {
					must(t, q.laptop.ApplyReceipt(q.bob.id(), q.id, s.QueuedAt))
				}
				must(t, q.laptop.MergeFrom(q.tablet.Client, q.id))
				q.checkTimer(t, s.QueuedAt)
			})
		})
	}
}

func TestRepairStartsTheTimerFromWhenTheMessageWasStored(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		q := queueOnPhone(t, m)
		stored := time.Now()
		must(t, q.tablet.ApplyReceipt(q.bob.id(), q.id, stored))
		time.Sleep(time.Hour)
		must(t, q.laptop.MergeFrom(q.tablet.Client, q.id))
		q.checkTimer(t, stored)
	})
}
