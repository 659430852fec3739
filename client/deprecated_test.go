package client_test

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// holds returns a function that takes a call's results and fails unless the call succeeded and want accepts them.
func holds[T any](t *testing.T, what string, want func(T) bool) func(T, error) T {
	return func(got T, err error) T {
		t.Helper()
		if err != nil || !want(got) {
			t.Fatalf("%s: got %+v, %v", what, got, err)
		}
		return got
	}
}

func TestDeprecatedContactMethods(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		ctx := t.Context()
		alice, _ := create(t, m, "alice")
		var strangers []ident.AccountID
		for _, name := range []string{"bob", "carol", "dave"} {
			d, _ := create(t, m, name)
			d.send(t, alice.id(), name)
			alice.message(t, name)
			strangers = append(strangers, d.id())
		}
		bob, carol, dave := strangers[0], strangers[1], strangers[2]
		is := func(what string, id ident.AccountID, err error, want func(client.Contact) bool) {
			t.Helper()
			ok(t, what, err)
			holds(t, what, want)(alice.Contact(id).Get(ctx))
		}
		holds(t, "accept", func(c client.Contact) bool { return c.Approved })(alice.AcceptRequest(ctx, bob))
		ok(t, "decline", alice.DeclineRequest(ctx, carol, false))
		is("decline and block", dave, alice.DeclineRequest(ctx, dave, true),
			func(c client.Contact) bool { return c.Blocked })
		holds(t, "requests", func(r []client.Request) bool { return len(r) == 0 })(alice.Requests(ctx))
		if c, _ := alice.Contact(carol).Get(ctx); c.Blocked {
			t.Error("DeclineRequest without block blocked the sender")
		}
		for _, on := range []bool{true, false} {
			is("block", bob, alice.Block(ctx, bob, on), func(c client.Contact) bool { return c.Blocked == on })
		}
		is("nick", bob, alice.SetNick(ctx, bob, "bobby"), func(c client.Contact) bool { return c.Nick == "bobby" })
		safety := holds(t, "safety", func(s client.Safety) bool { return s.Number != "" })(alice.Safety(ctx, bob))
		holds(t, "verify", func(c client.Contact) bool { return c.Verified })(
			alice.VerifyContact(ctx, bob, safety.Number))
		holds(t, "unverify", func(c client.Contact) bool { return !c.Verified })(alice.UnverifyContact(bob))
		ok(t, "remove", alice.RemoveContact(ctx, bob))
		holds(t, "contacts", func(all []client.Contact) bool {
			return !slices.ContainsFunc(all, func(c client.Contact) bool { return c.ID == bob })
		})(alice.Contacts(ctx))
	})
}

func TestDeprecatedConversationMethods(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		ctx, both := t.Context(), friends(t, m, "alice", "bob")
		alice, bob := both[0], both[1]
		peer := bob.id()
		bob.send(t, alice.id(), "hello")
		alice.message(t, "hello")
		type conv = client.Conversation
		is := func(what string, err error, want func(conv) bool) {
			t.Helper()
			ok(t, what, err)
			holds(t, what, want)(alice.Conversation(peer).Get(ctx))
		}
		holds(t, "mark read", func(n int) bool { return n == 1 })(alice.MarkRead(ctx, peer))
		for _, on := range []bool{true, false} {
			is("archive", alice.ArchiveConversation(ctx, peer, on), func(c conv) bool { return c.Archived == on })
			is("pin", alice.PinConversation(ctx, peer, on), func(c conv) bool { return c.Pinned == on })
			is("mark unread", alice.MarkUnread(ctx, peer, on), func(c conv) bool { return c.Marked == on })
			is("hide", alice.HideConversation(ctx, peer, on), func(c conv) bool { return c.Hidden == on })
			ok(t, "typing", alice.Typing(ctx, peer, !on))
			bob.next(t, "typing", func(e client.Event) bool {
				return e.Kind == client.EventTyping && (e.Text == "stopped") != on
			})
		}
		until := time.Now().Add(time.Hour).Truncate(time.Second)
		is("mute", alice.MuteConversation(ctx, peer, until), func(c conv) bool { return c.MutedUntil.Equal(until) })
		is("draft", alice.SetDraft(ctx, peer, "dear"), func(c conv) bool { return c.Draft == "dear" })
		timer := client.Timer{After: time.Hour}
		is("timer", alice.SetTimer(ctx, peer, timer), func(c conv) bool { return c.Timer == timer })
		is("clear", alice.ClearConversation(ctx, peer), func(c conv) bool { return c.LastText == "" && !c.Hidden })
		ok(t, "delete", alice.DeleteConversation(ctx, peer))
		holds(t, "conversations", func(all []conv) bool { return len(all) == 0 })(alice.Conversations(ctx))
	})
}

func TestDeprecatedMessageMethods(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		ctx, both := t.Context(), friends(t, m, "alice", "bob")
		alice, bob := both[0], both[1]
		var refs []client.Ref
		for _, text := range []string{"one", "two"} {
			alice.send(t, bob.id(), text)
			got := bob.message(t, text)
			refs = append(refs, got.Ref())
		}
		type msg = client.Message
		holds(t, "edit", func(m msg) bool { return m.Text == "uno" })(alice.Edit(ctx, refs[0], "uno"))
		for _, on := range []bool{true, false} {
			holds(t, "react", func(m msg) bool { return len(m.Reactions) == 1 == on })(
				alice.React(ctx, refs[0], "👍", !on))
			_, err := alice.PinMessage(ctx, bob.id(), refs[0], on)
			ok(t, "pin", err)
			holds(t, "pinned", func(all []msg) bool { return len(all) == 1 == on })(alice.Pinned(ctx, bob.id()))
		}
		if _, err := alice.PinMessage(ctx, alice.id(), refs[0], true); !errors.Is(err, fault.NotFound) {
			t.Errorf("pin in another conversation: got %v, want NotFound", err)
		}
		for i, forEveryone := range []bool{true, false} {
			_, err := alice.Delete(ctx, refs[i], forEveryone)
			ok(t, "delete", err)
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		holds(t, "bob's messages", func(all []msg) bool {
			return len(all) == 2 && all[0].Deleted && all[1].Text == "two"
		})(bob.Messages(ctx, client.Filter{}))
		holds(t, "alice's messages", func(all []msg) bool { return len(all) == 1 && all[0].Deleted })(
			alice.Messages(ctx, client.Filter{}))
	})
}

func TestDeprecatedDeviceMethods(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		ctx := t.Context()
		first, words := create(t, m, "alice")
		first.send(t, first.id(), "note")
		first.KeepHistory(true)
		second, third := link(t, m, first, words, "second"), link(t, m, first, words, "third")
		id := second.Account().Device
		holds(t, "rename", func(d client.Device) bool { return d.Label == "phone" })(
			first.RenameDevice(ctx, id, "phone"))
		ok(t, "send history", first.SendHistory(ctx, id))
		ok(t, "wait until it is sent", first.WaitHistory(ctx, true))
		awaitHistory(t, second)
		ok(t, "wait until it is received", second.WaitHistory(ctx, false))
		if got := texts(t, second, client.Filter{}); !slices.Contains(got, "note") {
			t.Errorf("after the history: got messages %q, want the note", got)
		}
		ok(t, "revoke", first.RevokeDevice(ctx, id))
		ok(t, "expel", first.ExpelDevice(ctx, words, third.Account().Device))
		for _, gone := range []*device{second, third} {
			if err := first.RevokeDevice(ctx, gone.Account().Device); !errors.Is(err, fault.NotFound) {
				t.Errorf("revoke a removed device: got %v, want NotFound", err)
			}
		}
	})
}

func TestDeprecatedGroupMethods(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		ctx := t.Context()
		var all []*device // strangers to each other: a contact's invitation would need no answer
		for _, name := range []string{"alice", "bob", "carol", "dave"} {
			d, _ := create(t, m, name)
			all = append(all, d)
		}
		alice, bob, carol, dave := all[0], all[1], all[2], all[3]
		id := alice.group(t, "team").ID
		type group = client.Group
		until := func(what string, d *device, err error, want func(group) bool) group {
			t.Helper()
			ok(t, what, err)
			return holds(t, what, want)(d.WaitGroup(patient(t), id, want))
		}
		ok(t, "add", alice.GroupAdd(ctx, id, 0, bob.id(), carol.id(), dave.id()))
		for _, d := range all[1:] {
			until("invitation", d, nil, status(client.GroupInvited))
		}
		ok(t, "decline", dave.GroupDecline(ctx, id))
		if err := dave.GroupAccept(ctx, id); !errors.Is(err, fault.NotFound) {
			t.Errorf("accept a declined invitation: got %v, want NotFound", err)
		}
		until("accept", bob, bob.GroupAccept(ctx, id), status(client.GroupJoined))
		until("accept", carol, carol.GroupAccept(ctx, id), status(client.GroupJoined))
		before := until("joins", alice, nil, members(3))
		until("rekey", alice, alice.GroupRekey(ctx, id), func(g group) bool { return g.Generation > before.Generation })
		until("rename", bob, alice.GroupSetInfo(ctx, id, client.GroupInfo{Name: ptr("crew")}),
			func(g group) bool { return g.Name == "crew" })
		until("promote", bob, alice.GroupSetRole(ctx, id, bob.id(), client.RoleModerator),
			func(g group) bool { return g.Role == client.RoleModerator })
		if err := bob.GroupApprove(ctx, id, dave.id()); !errors.Is(err, fault.Denied) {
			t.Errorf("approval by a moderator: got %v, want Denied", err)
		}
		until("remove", alice, alice.GroupRemove(ctx, id, false, dave.id()),
			func(g group) bool { return len(g.Members) == 3 && len(g.Banned) == 0 })
		until("ban", alice, alice.GroupRemove(ctx, id, true, carol.id()),
			func(g group) bool { return slices.Equal(g.Banned, []ident.AccountID{carol.id()}) })
		until("leave", alice, bob.GroupLeave(ctx, id), members(1))

		l := holds(t, "link", func(l client.GroupLink) bool { return l.Uses == 2 })(
			alice.GroupLink(ctx, id, time.Now().Add(time.Hour), 2, 0))
		erin, _ := create(t, m, "erin")
		_, err := erin.GroupJoinLink(ctx, l.Link)
		until("join by link", erin, err, status(client.GroupJoined))
		until("revoke link", alice, alice.GroupRevokeLink(ctx, id, l.Serial),
			func(g group) bool { return len(g.Links) == 0 })
		until("disband", erin, alice.GroupDisband(ctx, id), status(client.GroupDisbanded))
	})
}
