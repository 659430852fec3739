package stories

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/node/webpush/pushtest"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/onionrouter"
)

func TestClosedAppIsNotifiedOfMessagesRequestsAndCalls(t *testing.T) {
	pushStory(t, node.EmbeddedConfig{Nodes: 1}, func(t *testing.T, w *pushWorld) {
		alice, bob, stranger := create(t, w.World, "alice"), create(t, w.World, "bob"), create(t, w.World, "stranger")
		befriend(t, alice, bob)
		g := alice.founds(t, bob)
		p := w.subscribe(t, bob, pushtest.Apple)
		p.close()

		alice.tells(t, p.account)
		p.notified(t, "direct message", "message")
		alice.tells(t, g)
		p.notified(t, "group message", "message")
		for range 20 {
			alice.tells(t, g)
			time.Sleep(time.Second)
		}
		p.notified(t, "burst", "message", "message", "message", "message", "message")
		stranger.tells(t, p.account)
		p.notified(t, "request", "message")

		alice.tells(t, p.account)
		time.Sleep(notifiedWithin)
		c := alice.calls(t, p.account)
		p.notified(t, "call just after a message", "message", "call")
		c.Hangup()
		c = alice.calls(t, g)
		p.notified(t, "group call", "call")
		c.Hangup()
		p.notified(t, "the rest of the calls")

		alice.invites(t, client.GroupShared, bob)
		p.notified(t, "invitation", "message")
		for range 6 {
			stranger.tells(t, p.account)
			time.Sleep(burstOver + time.Second)
		}
		p.notified(t, "a stranger who goes on", "message", "message")
	})
}

func TestOnlyMessagesOfOthersNotify(t *testing.T) {
	testenv.Extended(t)
	pushStory(t, node.EmbeddedConfig{Nodes: 1}, func(t *testing.T, w *pushWorld) {
		ctx := t.Context()
		alice, laptop := create(t, w.World, "alice"), create(t, w.World, "laptop")
		befriend(t, alice, laptop)
		g := alice.founds(t, laptop)
		p := w.subscribe(t, laptop.join(t, w.World, "phone"), pushtest.Google)
		p.sees(t, g, "in", joined(2))
		time.Sleep(5 * time.Second)

		alice.tells(t, p.account)
		alice.tells(t, g)
		p.notified(t, "while the app is in use")

		alice.stop()
		p.writes(t, alice.id(), "direct")
		p.stored(t, p.writes(t, g, "last words"))
		p.stop()
		alice.reopen(t)
		m := alice.gets(t, "last words")
		time.Sleep(time.Second)
		must(t, "read", second(alice.Conversation(p.account).MarkRead(ctx)))
		must(t, "type", alice.Conversation(p.account).Typing(ctx))
		must(t, "react", second(alice.Message(m.Ref()).React(ctx, "👍")))
		must(t, "rekey", alice.Group(g).Rekey(ctx))
		laptop.tells(t, g)
		laptop.tells(t, alice.id())
		laptop.tells(t, p.account)
		must(t, "rename", laptop.Rename(ctx, "Bob"))
		laptop.join(t, w.World, "tablet").stop() // starts a generation of the account
		time.Sleep(time.Minute)
		p.notified(t, "receipts, typing, reactions, new keys and own messages")

		laptop.stop()
		must(t, "rekey", alice.Group(g).Rekey(ctx))
		alice.tells(t, g)
		alice.tells(t, p.account)
		p.notified(t, "messages after the keys have changed", "message", "message")

		p.reopen(t)
		time.Sleep(5 * time.Second)
		w.Net.Partition("phone") // the nodes still have its subscriptions
		alice.tells(t, p.account)
		p.notified(t, "suspended app", "message")
	})
}

func TestAnotherDeviceSilencesAClosedApp(t *testing.T) {
	testenv.Extended(t)
	pushStory(t, node.EmbeddedConfig{Nodes: 1}, func(t *testing.T, w *pushWorld) {
		ctx := t.Context()
		alice, carol, laptop := create(t, w.World, "alice"), create(t, w.World, "carol"), create(t, w.World, "laptop")
		befriend(t, alice, laptop)
		befriend(t, carol, laptop)
		p := w.subscribe(t, laptop.join(t, w.World, "phone"), pushtest.Mozilla)
		p.close()
		does := func(what string, err error) {
			t.Helper()
			must(t, what, errors.Join(err, laptop.Flush(ctx)))
		}
		g := alice.founds(t, laptop)
		p.notified(t, "invitation", "message")
		alice.tells(t, g)
		p.notified(t, "group that the phone has never seen", "message")

		does("mute", laptop.Conversation(g).Mute(ctx, client.Forever()))
		does("mute", laptop.Conversation(alice.id()).Mute(ctx, client.Forever()))
		alice.tells(t, g)
		alice.tells(t, p.account)
		p.notified(t, "muted")
		carol.tells(t, p.account)
		p.notified(t, "contact who is not muted", "message")

		until := time.Now().Add(time.Minute)
		does("mute", laptop.Conversation(g).Mute(ctx, until))
		does("mute", laptop.Conversation(alice.id()).Mute(ctx, until))
		laptop.stop()
		alice.tells(t, g)
		alice.tells(t, p.account)
		p.notified(t, "muted for a minute")
		time.Sleep(time.Until(until))
		alice.tells(t, g)
		alice.tells(t, p.account)
		p.notified(t, "after that minute", "message", "message")

		laptop.reopen(t)
		does("block", laptop.Contact(carol.id()).Block(ctx))
		carol.tells(t, p.account)
		p.notified(t, "blocked")
		does("unblock", laptop.Contact(carol.id()).Unblock(ctx))
		carol.tells(t, p.account)
		p.notified(t, "unblocked", "message")

		does("set requests", laptop.SetSetting(ctx, "requests", false))
		create(t, w.World, "stranger").tells(t, p.account)
		p.notified(t, "request with requests off")

		does("set quiet", laptop.SetSetting(ctx, "quiet", true))
		alice.tells(t, g)
		carol.tells(t, p.account)
		p.notified(t, "quiet mode")
		if state, _ := laptop.WebPush().Get(ctx); !errors.Is(state.Unavailable, client.ErrDenied) {
			t.Errorf("in quiet mode notifications are unavailable with %v, want Denied", state.Unavailable)
		}
		does("set quiet", laptop.SetSetting(ctx, "quiet", false))
		alice.tells(t, g)
		p.notified(t, "after quiet mode", "message")
	})
}

func TestRegistrationsEndWithTheDeviceOrTheMembership(t *testing.T) {
	testenv.Extended(t)
	pushStory(t, node.EmbeddedConfig{Nodes: 1}, func(t *testing.T, w *pushWorld) {
		ctx := t.Context()
		alice, laptop := create(t, w.World, "alice"), create(t, w.World, "laptop")
		befriend(t, alice, laptop)
		left, removed, kept := alice.founds(t, laptop), alice.founds(t, laptop), alice.founds(t, laptop)
		p := w.subscribe(t, laptop.join(t, w.World, "phone"), pushtest.Google)
		tablet := w.subscribe(t, laptop.join(t, w.World, "tablet"), pushtest.Apple)
		tablet.close()
		p.stop()

		alice.stop()
		must(t, "leave", errors.Join(laptop.Group(left).Leave(ctx), laptop.Flush(ctx)))
		laptop.stop()
		alice.reopen(t)
		alice.tells(t, left)
		must(t, "remove", errors.Join(alice.Group(removed).Remove(ctx, p.account), alice.Flush(ctx)))
		alice.tells(t, removed)
		p.notified(t, "former groups")
		alice.tells(t, kept)
		p.notified(t, "remaining group", "message")

		laptop.reopen(t)
		must(t, "revoke", errors.Join(laptop.Device(p.device.device).Revoke(ctx), laptop.Idle(ctx)))
		laptop.stop()
		tablet.browser.Take()
		alice.tells(t, kept)
		alice.tells(t, p.account)
		p.notified(t, "revoked")
		tablet.notified(t, "device that was not revoked", "message", "message")

		tablet.reopen(t)
		must(t, "sync", tablet.SyncToHeads(ctx))
		if state, _ := tablet.WebPush().Get(ctx); !state.Renew {
			t.Error("a subscription that a revoked device knows need not be renewed")
		}
		renewed := w.subscribe(t, tablet.device, pushtest.Apple)
		if state, _ := tablet.WebPush().Get(ctx); state.Renew {
			t.Error("a new subscription must be renewed")
		}
		renewed.close()
		alice.tells(t, kept)
		renewed.notified(t, "new subscription", "message")
		tablet.notified(t, "old subscription")

		tablet.reopen(t)
		must(t, "unsubscribe", errors.Join(tablet.WebPush().Unsubscribe(ctx), tablet.Flush(ctx)))
		tablet.stop()
		alice.tells(t, kept)
		alice.tells(t, p.account)
		renewed.notified(t, "turned off")
	})
}

func TestFormerMemberEndsARegistrationThatNoAdminDeletes(t *testing.T) {
	cfg := node.EmbeddedConfig{Nodes: 1}
	cfg.Storage = intercept(func(r *envelope.Request) bool { // as if the admin's client were too old to look
		read, ok := r.Ops[0].(envelope.Retrieve)
		return ok && read.Namespaces[0] == envelope.GroupPush
	})
	pushStory(t, cfg, func(t *testing.T, w *pushWorld) {
		alice, bob := create(t, w.World, "alice"), create(t, w.World, "bob")
		befriend(t, alice, bob)
		g := alice.founds(t, bob)
		p := w.subscribe(t, bob, pushtest.Google)
		p.close()
		must(t, "remove", alice.Group(g).Remove(t.Context(), p.account))
		alice.tells(t, g)
		p.notified(t, "before the app is opened", "message")
		p.reopen(t)
		p.sees(t, g, "removed", is(client.GroupRemoved))
		p.close()
		alice.tells(t, g)
		p.notified(t, "afterwards")
	})
}

// interceptor shows a node's requests to refuse, and answers Denied if that returns true.
type interceptor struct {
	onionrouter.Storage
	refuse func(*envelope.Request) bool
}

func intercept(refuse func(*envelope.Request) bool) func(ident.NodeID, onionrouter.Storage) onionrouter.Storage {
	return func(_ ident.NodeID, s onionrouter.Storage) onionrouter.Storage { return interceptor{s, refuse} }
}

func (i interceptor) Do(ctx context.Context, tag [32]byte, signed []byte) []byte {
	s, _ := envelope.DecodeSigned(signed)
	if r, err := envelope.DecodeRequest(s.Bytes); err == nil && i.refuse(r) {
		return envelope.Refuse(fault.New(fault.Denied, "", "refused")).Encode()
	}
	return i.Storage.Do(ctx, tag, signed)
}

func isPush(ns envelope.Namespace) bool { return ns == envelope.Push || ns == envelope.GroupPush }

// namesPush reports whether op has a mark or a namespace of push notifications.
func namesPush(op envelope.Op) bool {
	switch op := op.(type) {
	case envelope.Store:
		return isPush(op.Namespace) || op.Wake != nil || op.Silent
	case envelope.Retrieve:
		return slices.ContainsFunc(op.Namespaces, isPush)
	case envelope.Digest:
		return slices.ContainsFunc(op.Namespaces, isPush)
	case envelope.Delegate:
		return slices.ContainsFunc(op.Namespaces, isPush)
	case envelope.RetrieveKey:
		return isPush(op.Namespace)
	case envelope.Delete:
		return isPush(op.Namespace)
	case envelope.DeleteBefore:
		return isPush(op.Namespace)
	case envelope.Has:
		return isPush(op.Namespace)
	}
	return false
}

func TestClusterWithoutAWebEndpointSeesNoMarks(t *testing.T) {
	testenv.Slow(t)
	var marked atomic.Int32
	cfg := node.EmbeddedConfig{Nodes: 1, Storage: intercept(func(r *envelope.Request) bool {
		if r.ForLeader() || slices.ContainsFunc(r.Ops, namesPush) {
			marked.Add(1)
		}
		return false
	})}
	swarmtest.Bubble(t, cfg, func(t *testing.T, w *swarmtest.World) {
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		befriend(t, alice, bob)
		g := alice.founds(t, bob)
		alice.tells(t, g)
		must(t, "remove", errors.Join(alice.Group(g).Remove(t.Context(), bob.id()), alice.Flush(t.Context())))
		if state, _ := bob.WebPush().Get(t.Context()); marked.Load() > 0 || state.Unavailable == nil {
			t.Errorf("got %d requests for push and the state %+v, want none and unavailable", marked.Load(), state)
		}
	})
}

func TestNotificationsSurviveTheLossOfNodes(t *testing.T) {
	testenv.Extended(t)
	pushStory(t, node.EmbeddedConfig{Nodes: 4, Swarms: 2}, func(t *testing.T, w *pushWorld) {
		alice, bob := create(t, w.World, "alice"), create(t, w.World, "bob")
		befriend(t, alice, bob)
		p := w.subscribe(t, bob, pushtest.Google)
		p.close()
		mailbox, err := account.MailboxOf(p.account, w.ClusterFile().ID)
		must(t, "find the mailbox", err)

		w.Off(t, time.Hour)
		alice.tells(t, p.account)
		p.notified(t, "after a restart of all nodes", "message")

		leader, err := w.LeaderOf(patient(t), 0, mailbox)
		must(t, "find the leader", err)
		alice.tells(t, p.account)
		w.Crash(t, leader)
		p.notified(t, "the leader dies with the message", "message")
		w.Restart(t, leader)

		moveSlot(t, w.World, mailbox)
		alice.tells(t, p.account)
		p.notified(t, "after a slot move", "message")

		w.Net.Partition(w.NodeHost(0))
		alice.tells(t, p.account)
		p.notified(t, "the push node is cut off", "message")
		w.Net.Heal()
		w.WaitReady(t)

		w.serveWeb(t, 0, false)
		alice.tells(t, p.account)
		p.notified(t, "without a web endpoint")
		w.serveWeb(t, 1, true)
		must(t, "remove the push node", w.RemoveNodes(patient(t), false, 0))
		time.Sleep(time.Minute)
		alice.stop()
		alice.reopen(t)
		alice.tells(t, p.account)
		p.notified(t, "the push node is removed", "message")
	})
}

// moveSlot moves the slot of a mailbox to the other of two swarms.
func moveSlot(t *testing.T, w *swarmtest.World, mailbox ident.MailboxID) {
	t.Helper()
	o := cluster.Order{Verb: cluster.MoveSlots}
	o.Slots.First, o.Slots.Last, o.Slots.To = mailbox.Slot(), mailbox.Slot(), 2
	if mailbox.Slot() >= ident.SlotCount/2 {
		o.Slots.To = 1
	}
	must(t, "move slot", w.Submit(t.Context(), o))
	time.Sleep(2 * time.Minute) // the old swarm has then removed its copy
}

func TestRegistrationsReturnAfterARestore(t *testing.T) {
	testenv.Extended(t)
	pushStory(t, node.EmbeddedConfig{Nodes: 1}, func(t *testing.T, w *pushWorld) {
		w.Honest = false
		alice, bob := create(t, w.World, "alice"), create(t, w.World, "bob")
		befriend(t, alice, bob)
		g := alice.founds(t, bob)
		time.Sleep(time.Minute)
		backup, err := w.SaveBackup(patient(t))
		must(t, "back up", err)
		p := w.subscribe(t, bob, pushtest.Google)
		p.close()
		w.Restore(t, backup, "node-0")
		w.serveWeb(t, 0, true)
		time.Sleep(5 * time.Minute)
		p.reopen(t)
		time.Sleep(time.Minute)
		p.close()
		alice.stop()
		alice.reopen(t)
		alice.tells(t, g)
		alice.tells(t, p.account)
		p.notified(t, "after the app was opened once", "message", "message")
	})
}

func TestTestNotificationNamesTheStepThatFailed(t *testing.T) {
	testenv.Extended(t)
	pushStory(t, node.EmbeddedConfig{Nodes: 1}, func(t *testing.T, w *pushWorld) {
		alice, bob := create(t, w.World, "alice"), create(t, w.World, "bob")
		fails := func(step client.WebPushStep, text string) *client.WebPushError {
			t.Helper()
			err, _ := errors.AsType[*client.WebPushError](bob.WebPush().Test(patient(t)))
			if err == nil || err.Step != step || !strings.Contains(err.Error(), text) {
				t.Fatalf("got %v, want a failure at the %s with %q", err, step, text)
			}
			return err
		}
		must(t, "connect", bob.WaitOnline(patient(t)))
		fails(client.WebPushRegistration, "off")
		w.subscribe(t, bob, pushtest.Other)
		fails(client.WebPushNode, "push.hosts")
		p := w.subscribe(t, bob, pushtest.Apple)
		must(t, "test", bob.WebPush().Test(patient(t)))
		p.notified(t, "test", "test")

		answer := func(status int) {
			p.browser.Answer(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) })
		}
		answer(http.StatusForbidden)
		fails(client.WebPushService, "403")
		answer(http.StatusGone)
		if err := fails(client.WebPushService, "no longer knows"); !err.Expired {
			t.Error("the subscription does not count as expired")
		}
		p.browser.Answer(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
		fails(client.WebPushService, "cannot reach "+pushtest.Apple)

		p = w.subscribe(t, bob, pushtest.Apple)
		p.browser.Answer(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
		p.close()
		for range 10 {
			began := time.Now()
			alice.tells(t, p.account)
			if took := time.Since(began); took > time.Second {
				t.Errorf("beside a silent push service a store took %v of fake time", took)
			}
			time.Sleep(time.Second)
		}
		if len(p.browser.Take()) == 0 {
			t.Error("the silent push service got no request")
		}
	})
}
