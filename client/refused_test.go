package client_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// stingy is a network whose nodes refuse what somebody stores in an inbox.
type stingy struct {
	client.Network
	refuse *atomic.Pointer[func(size int) error]
}

func (n stingy) Do(ctx context.Context, purpose string, m ident.MailboxID, b []byte,
	sign client.SignFunc) (*envelope.Response, ident.Path, error) {
	r, err := envelope.DecodeRequest(b)
	if err != nil {
		return nil, ident.Path{}, err
	}
	if body, ok := inboxStore(r); ok {
		if err := (*n.refuse.Load())(len(body)); err != nil {
			return nil, ident.Path{}, err
		}
	}
	return n.Network.Do(ctx, purpose, m, b, sign)
}

// refused is two friends, the first behind nodes that refuse what the returned function says.
func refused(t *testing.T, m mailboxes) (alice, bob *device, set func(func(size int) error)) {
	t.Helper()
	var refuse atomic.Pointer[func(int) error]
	set = func(f func(int) error) { refuse.Store(&f) }
	set(func(int) error { return nil })
	alice, _ = create(t, m, "Alice")
	bob, _ = create(t, m, "Bob")
	befriend(t, alice, bob)
	alice.stop()
	alice.cfg.SetNetwork(func(inner client.Network) client.Network { return stingy{inner, &refuse} })
	return alice.reopen(t), bob, set
}

var errInboxFull = &fault.Error{Kind: fault.Limited, Op: "check quota", Detail: "the inbox is full",
	RetryAfter: 10 * time.Minute}

// TestFullMailboxLetsShortMessagesPass sends long and short texts into a mailbox that has little room left.
func TestFullMailboxLetsShortMessagesPass(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, bob, set := refused(t, m)
		set(func(size int) error {
			if size < 4000 {
				return nil
			}
			return errInboxFull
		})
		long := strings.Repeat("x", 20_000)
		first := alice.send(t, bob.id(), "first"+long)
		second := alice.send(t, bob.id(), "second"+long)
		short := alice.send(t, bob.id(), "short")
		for _, s := range []client.Sent{first, second} {
			r, err := alice.Wait(patient(t), s.ID, client.StateStored)
			if !errors.Is(err, fault.Limited) || r.State != client.StateQueued {
				t.Errorf("no room for a message: got %s, %v, want it queued, and why", r.State, err)
			}
		}
		if _, err := alice.Wait(patient(t), short.ID, client.StateStored); err != nil {
			t.Errorf("a short message behind long ones: %v", err)
		}
		bob.message(t, "short")
		if got, _ := alice.only(t, first.ID); !errors.Is(got.Cause, fault.Limited) {
			t.Errorf("the conversation does not say why a message waits: %+v", got)
		}

		set(func(int) error { return nil })
		_, err := alice.Message(client.Ref{Author: alice.id(), ID: second.ID}).Resend(patient(t))
		must(t, err)
		bob.message(t, "second"+long)
		time.Sleep(15 * time.Minute)
		bob.message(t, "first"+long)
	})
}

// The outbox is busy from the refusal until after the resend, so it still has the refusal cached.
func TestResendIsTriedAlthoughTheMailboxWasJustFull(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, bob, set := refused(t, m)
		must(t, alice.Idle(patient(t)))
		set(func(size int) error {
			time.Sleep(2 * time.Second)
			if size < 4000 {
				return nil
			}
			return errInboxFull
		})
		text := strings.Repeat("x", 5000)
		long := alice.send(t, bob.id(), text)
		time.Sleep(time.Second)
		alice.send(t, bob.id(), "short")
		if _, err := alice.Wait(patient(t), long.ID, client.StateStored); !errors.Is(err, fault.Limited) {
			t.Fatalf("got %v, want limited", err)
		}
		time.Sleep(time.Second)
		set(func(int) error { return nil })
		_, err := alice.Message(client.Ref{Author: alice.id(), ID: long.ID}).Resend(patient(t))
		must(t, err)
		time.Sleep(time.Minute)
		if got, _ := alice.only(t, long.ID); got.State != client.StateDelivered {
			t.Errorf("got %s (%v), want delivered", got.State, got.Cause)
		}
	})
}

// TestRefusedForGoodCanBeSentAgain: what nodes will never take fails, says why, and is sent again on demand.
func TestRefusedForGoodCanBeSentAgain(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, bob, set := refused(t, m)
		for _, kind := range []fault.Kind{fault.Invalid, fault.NotFound, fault.Denied} {
			set(func(int) error { return fault.New(kind, "store envelope", "never") })
			s := alice.send(t, bob.id(), kind.String())
			if err := alice.failed(t, s); !errors.Is(err, kind) || !strings.Contains(err.Error(), "never") {
				t.Errorf("got %v, want %v", err, kind)
			}
			h := alice.Message(client.Ref{Author: alice.id(), ID: s.ID})
			_, err := h.Edit(patient(t), "edited: "+kind.String())
			must(t, err)
			time.Sleep(time.Second)
			set(func(int) error { return nil })
			if again, err := h.Resend(patient(t)); err != nil || again.ID != s.ID {
				t.Errorf("send again: got %+v, %v", again, err)
			}
			if got := bob.message(t, "edited: "+kind.String()); got.ID != s.ID {
				t.Errorf("got %s, want the ID it had, %s", got.ID, s.ID)
			}
			_, err = alice.Wait(patient(t), s.ID, client.StateStored)
			must(t, err)
			if _, err := h.Resend(patient(t)); !errors.Is(err, fault.Invalid) {
				t.Errorf("send again what is stored: got %v, want invalid", err)
			}
			if _, err := h.Cancel(patient(t)); !errors.Is(err, fault.Invalid) {
				t.Errorf("cancel what is stored: got %v, want invalid", err)
			}
		}
		set(func(int) error { return fault.New(fault.Unavailable, "store envelope", "not now") })
		s := alice.send(t, bob.id(), "never mind")
		_, err := alice.Message(client.Ref{Author: alice.id(), ID: s.ID}).Cancel(patient(t))
		must(t, err)
		set(func(int) error { return nil })
		alice.send(t, bob.id(), "last")
		bob.message(t, "last")
		for _, d := range []*device{alice, bob} {
			peer := map[*device]ident.AccountID{alice: bob.id(), bob: alice.id()}[d]
			if got := d.texts(t, peer); slices.Contains(got, "never mind") || got[len(got)-1] != "last" {
				t.Errorf("%s has %q", d.cfg.Label, got)
			}
		}
	})
}
