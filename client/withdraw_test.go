package client_test

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// has fails unless the conversation with peer holds texts once nothing waits any more.
func (d *device) has(t *testing.T, peer ident.AccountID, texts ...string) {
	t.Helper()
	must(t, d.SyncToHeads(patient(t)))
	if got := d.texts(t, peer); !slices.Equal(got, texts) {
		t.Errorf("%s has %q, want %q", d.cfg.Label, got, texts)
	}
}

// couple is an account with a phone behind a gate and a tablet, and a friend.
func couple(t *testing.T, m mailboxes, gate *atomic.Bool) (phone, tablet, bob *device) {
	t.Helper()
	gate.Store(true)
	phone, words := create(t, m, "Alice")
	bob, _ = create(t, m, "Bob")
	befriend(t, phone, bob)
	phone = phone.behind(t, gate)
	tablet = link(t, m, phone, words, "tablet")
	tablet.until(t, "history", func() bool { return len(tablet.texts(t, bob.id())) == 2 })
	must(t, phone.Idle(patient(t)))
	return phone, tablet, bob
}

// TestMessageDeletedWhileQueuedIsNotSent deletes queued messages in every way there is.
func TestMessageDeletedWhileQueuedIsNotSent(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		var gate atomic.Bool
		phone, tablet, bob := couple(t, m, &gate)
		gate.Store(false)
		for _, remove := range []func(client.MessageHandle, context.Context) (client.Message, error){
			client.MessageHandle.Delete, client.MessageHandle.DeleteForEveryone} {
			for i := range 4 {
				s := phone.send(t, bob.id(), "not this")
				time.Sleep(time.Minute) // the first is tried, and its copy is under way
				h := phone.Message(client.Ref{Author: phone.id(), ID: s.ID})
				if i%2 == 0 {
					_, err := h.Edit(t.Context(), "nor this")
					must(t, err)
				}
				_, err := remove(h, t.Context())
				must(t, err)
			}
		}
		gate.Store(true)
		phone.send(t, bob.id(), "last")
		bob.message(t, "last")
		must(t, phone.Idle(patient(t)))
		bob.has(t, phone.id(), "hello", "hi", "last")
		phone.has(t, bob.id(), "hello", "hi", "last")
		tablet.has(t, bob.id(), "hello", "hi", "last")
	})
}

// hangingSends is a network on which requests to the mailboxes of others get no answer.
type hangingSends struct{ client.Network }

func (n hangingSends) Do(ctx context.Context, purpose string, m ident.MailboxID, request []byte,
	sign client.SignFunc) (*envelope.Response, ident.Path, error) {
	if purpose == core.PurposeSend {
		<-ctx.Done()
		return nil, ident.Path{}, errSilent
	}
	return n.Network.Do(ctx, purpose, m, request, sign)
}

func TestMessageDeletedWhileQueuedLeavesNoMarkOnOtherDevices(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		phone, words := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		befriend(t, phone, bob)
		must(t, phone.Idle(patient(t)))
		phone.stop()
		phone.cfg.SetNetwork(func(inner client.Network) client.Network { return hangingSends{inner} })
		phone = phone.reopen(t)
		s := phone.send(t, bob.id(), "not this")
		time.Sleep(time.Second) // the outbox cannot withdraw it during the attempt
		_, err := phone.Message(client.Ref{Author: phone.id(), ID: s.ID}).DeleteForEveryone(t.Context())
		must(t, err)
		tablet := link(t, m, phone, words, "tablet")
		tablet.whole(t)
		tablet.has(t, bob.id(), "hello", "hi")
	})
}

// TestClearingKeepsWhatItsDeviceNeverShowed clears a conversation, and blocks somebody, while another device
// has messages queued for them.
func TestClearingKeepsWhatItsDeviceNeverShowed(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		var gate atomic.Bool
		phone, tablet, bob := couple(t, m, &gate)
		carol, _ := create(t, m, "Carol")
		befriend(t, phone, carol)
		phone.stop()
		c, err := client.Open(phone.cfg) // does not run: what it queues waits
		must(t, err)
		_, err = c.Send(t.Context(), bob.id(), client.Outgoing{Text: "before the clearing"})
		must(t, err)
		blocked, err := c.Send(t.Context(), carol.id(), client.Outgoing{Text: "before the block"})
		must(t, errors.Join(err, c.Close()))
		time.Sleep(time.Minute)
		must(t, tablet.Conversation(bob.id()).Clear(patient(t)))
		must(t, tablet.Contact(carol.id()).Block(patient(t)))
		must(t, tablet.FlushDocuments(patient(t)))
		time.Sleep(time.Second)
		phone = phone.reopen(t)
		phone.send(t, bob.id(), "after the clearing")
		bob.message(t, "after the clearing")
		if err := phone.failed(t, blocked); fault.KindOf(err) != fault.Denied {
			t.Errorf("queued before the block: got %v, want denied", err)
		}
		must(t, phone.Idle(patient(t)))
		bob.has(t, phone.id(), "hello", "hi", "before the clearing", "after the clearing")
		carol.has(t, phone.id(), "hello", "hi")
		phone.has(t, bob.id(), "before the clearing", "after the clearing")
		tablet.has(t, bob.id(), "before the clearing", "after the clearing")
	})
}

// TestDeletedWhileItLeaves deletes a message when the nodes have it and the device does not know.
func TestDeletedWhileItLeaves(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		bob, _ := create(t, cluster, "Bob")
		net := &tapped{}
		alice := createTapped(t, cluster, "Alice", net)
		stored := make(chan struct{}, 1)
		net.tap(lose(stored))
		sent := alice.send(t, bob.id(), "too late")
		<-stored
		_, err := alice.Message(client.Ref{Author: alice.id(), ID: sent.ID}).Delete(patient(t))
		must(t, err)
		net.tap(nil)
		bob.message(t, "too late")
		bob.until(t, "deletion", func() bool { got, ok := bob.only(t, sent.ID); return ok && got.Deleted })
	})
}

// Only the first delivery of a batch records a failed attempt, but the nodes may have stored all of them.
func TestMessageOfAnUnacknowledgedBatchIsDeletedAtTheRecipient(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		bob, _ := create(t, cluster, "Bob")
		net := &tapped{}
		alice := createTapped(t, cluster, "Alice", net)
		befriend(t, alice, bob)
		must(t, alice.Idle(patient(t)))
		alice.stop()
		c, err := client.Open(alice.cfg) // does not run, so both messages are in one batch
		must(t, err)
		_, err = c.Send(t.Context(), bob.id(), client.Outgoing{Text: "first"})
		must(t, err)
		second, err := c.Send(t.Context(), bob.id(), client.Outgoing{Text: "second"})
		must(t, errors.Join(err, c.Close()))
		net.tap(lose(make(chan struct{})))
		alice = alice.reopen(t)
		bob.message(t, "second")
		_, err = alice.Message(client.Ref{Author: alice.id(), ID: second.ID}).DeleteForEveryone(patient(t))
		must(t, err)
		time.Sleep(time.Minute)
		net.tap(nil)
		bob.until(t, "deletion", func() bool { got, ok := bob.only(t, second.ID); return ok && got.Deleted })
	})
}

// lateAcks is a network that, while it is on, delays the response to each stored message and then returns err.
type lateAcks struct {
	client.Network
	on  *atomic.Bool
	err error
}

func (n lateAcks) Do(ctx context.Context, purpose string, m ident.MailboxID, request []byte,
	sign client.SignFunc) (*envelope.Response, ident.Path, error) {
	resp, path, err := n.Network.Do(ctx, purpose, m, request, sign)
	if err != nil || !n.on.Load() {
		return resp, path, err
	}
	r, err := envelope.DecodeRequest(request)
	if err != nil {
		return nil, path, err
	}
	if _, ok := inboxStore(r); !ok {
		return resp, path, nil
	}
	time.Sleep(15 * time.Second)
	return resp, path, n.err
}

// The receipt shows the message as delivered, so deleting it here must not delete it there.
func TestDeliveredMessageIsNotRetractedForLackOfAnAcknowledgement(t *testing.T) {
	for name, outcome := range map[string]error{"lost": errLost, "late": nil} {
		t.Run(name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T, cluster mailboxes) {
				bob, _ := create(t, cluster, "Bob")
				cfg, late := config(t, cluster, "alice-1"), new(atomic.Bool)
				cfg.SetNetwork(func(inner client.Network) client.Network { return lateAcks{inner, late, outcome} })
				alice, _ := createWith(t, cfg, "Alice")
				befriend(t, alice, bob)
				must(t, alice.Idle(patient(t)))
				late.Store(true)
				sent := alice.send(t, bob.id(), "kept")
				alice.until(t, "receipt", func() bool {
					got, ok := alice.only(t, sent.ID)
					return ok && got.State == client.StateDelivered
				})
				_, err := alice.Message(client.Ref{Author: alice.id(), ID: sent.ID}).Delete(patient(t))
				must(t, err)
				late.Store(false)
				time.Sleep(time.Minute)
				must(t, alice.Idle(patient(t)))
				bob.has(t, alice.id(), "hello", "hi", "kept")
			})
		})
	}
}

// lose takes the answer to the store of each message away, after telling stored.
func lose(stored chan<- struct{}) func(string, *envelope.Request, *envelope.Response) error {
	return func(_ string, r *envelope.Request, _ *envelope.Response) error {
		if _, ok := inboxStore(r); !ok {
			return nil
		}
		select {
		case stored <- struct{}{}:
		default:
		}
		return errLost
	}
}

// TestGroupMessageDeletedWhileQueuedIsNotSent: the same in a group, whose mailbox all devices read.
func TestGroupMessageDeletedWhileQueuedIsNotSent(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		var gate atomic.Bool
		gate.Store(true)
		all, id := band(t, m, "Alice", "Bob")
		alice, bob := all[0].behind(t, &gate), all[1]
		gate.Store(false)
		for _, remove := range []func(client.MessageHandle, context.Context) (client.Message, error){
			client.MessageHandle.Delete, client.MessageHandle.DeleteForEveryone} {
			s := alice.send(t, id, "not this")
			time.Sleep(time.Minute)
			_, err := remove(alice.Message(client.Ref{Author: alice.id(), ID: s.ID}), t.Context())
			must(t, err)
		}
		gate.Store(true)
		alice.send(t, id, "last")
		bob.message(t, "last")
		must(t, alice.Idle(patient(t)))
		for _, d := range []*device{alice, bob} {
			if got := d.said(t, id); !slices.Equal(got, []string{"last"}) {
				t.Errorf("%s has %q, want the last alone", d.cfg.Label, got)
			}
		}
	})
}
