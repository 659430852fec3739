package client_test

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestRenamesAndTimersAreRecordedUntilTheChatIsCleared(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, _ := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		befriend(t, alice, bob)
		ctx, chat := patient(t), alice.Conversation(bob.id())
		must(t, bob.Conversation(alice.id()).SetTimer(ctx, client.Timer{After: time.Hour}))
		must(t, bob.Conversation(alice.id()).SetTimer(ctx, client.Timer{}))
		bob.send(t, alice.id(), "first")
		alice.message(t, "first")
		for i := range 60 { // more than are kept
			time.Sleep(time.Second)
			must(t, bob.Rename(ctx, fmt.Sprint("Bob ", i)))
			bob.send(t, alice.id(), fmt.Sprint("as ", i))
			alice.message(t, fmt.Sprint("as ", i))
		}
		all, err := chat.ContactChanges(ctx)
		must(t, err)
		if len(all) != 52 || all[0].Timer.After != time.Hour || *all[1].Timer != (client.Timer{}) ||
			all[1].By != bob.id() || all[51].OldName != "Bob 58" || all[51].NewName != "Bob 59" {
			t.Errorf("got %+v, want both timers and the last 50 renames", all)
		}
		must(t, chat.Clear(ctx))
		if all, err := chat.ContactChanges(ctx); err != nil || len(all) > 0 {
			t.Errorf("after clearing: got %d changes (%v)", len(all), err)
		}
		if alice.stores(t, `"Bob 58"`) {
			t.Error("a former name is stored after clearing")
		}
	})
}

// stores reports whether a text is anywhere in the device's profile.
func (d *device) stores(t *testing.T, text string) bool {
	synctest.Wait() // the device may be writing
	return slices.ContainsFunc(client.Scan(t, d.cfg.Dir), func(b []byte) bool { return bytes.Contains(b, []byte(text)) })
}

func TestDeletingAGroupChatErasesFormerNamesThatNoOtherChatShows(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, _ := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		befriend(t, alice, bob)
		ctx := patient(t)
		group, err := alice.CreateGroup(ctx, client.GroupInfo{Name: new("pair")}, client.GroupShared)
		must(t, err)
		must(t, alice.Group(group.ID).Add(ctx, 0, bob.id()))
		_, err = alice.Send(ctx, group.ID, client.Outgoing{Text: "welcome"})
		must(t, err)
		bob.message(t, "welcome")
		renameAndDelete := func(names ...string) {
			for _, name := range names {
				time.Sleep(time.Second)
				must(t, bob.Rename(ctx, name))
				_, err := bob.Send(ctx, group.ID, client.Outgoing{Text: "as " + name})
				must(t, err)
				alice.message(t, "as "+name)
			}
			must(t, alice.Conversation(group.ID).Delete(ctx))
		}
		bob.send(t, alice.id(), "direct")
		alice.message(t, "direct")
		renameAndDelete("Second", "Third")
		if !alice.stores(t, `"Second"`) {
			t.Error("the direct chat has lost a rename")
		}
		must(t, alice.Conversation(bob.id()).Delete(ctx))
		renameAndDelete("Fourth", "Fifth")
		if alice.stores(t, `"Second"`) || alice.stores(t, `"Fourth"`) {
			t.Error("a former name is stored after both chats were deleted")
		}
	})
}

func TestConversationIsReadUpToAMessage(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, _ := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		befriend(t, alice, bob)
		var got []client.Message
		for _, text := range []string{"one", "two", "three"} {
			bob.send(t, alice.id(), text)
			got = append(got, alice.message(t, text))
		}
		ctx, chat := patient(t), alice.Conversation(bob.id())
		for _, last := range []int{1, 0} { // going back marks nothing as unread
			_, err := chat.MarkReadUpTo(ctx, got[last].Ref())
			must(t, err)
			v, err := chat.Get(ctx)
			must(t, err)
			if first, err := chat.FirstUnread(ctx); err != nil || v.Unread != 1 || first != got[2].Seq {
				t.Errorf("got %d unread from %d (%v), want 1 from %d", v.Unread, first, err, got[2].Seq)
			}
		}
	})
}

func TestRunningProfileIsExportedWithItsPassword(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, _ := create(t, m, "Alice")
		alice.send(t, alice.id(), "kept")
		must(t, alice.SetPassword("", "secret", ""))
		var file bytes.Buffer
		if alice.Export("wrong", &file) == nil || file.Len() > 0 {
			t.Error("a wrong password exported the profile")
		}
		must(t, alice.Export("secret", &file))
		cfg := alice.cfg
		cfg.Dir = filepath.Join(t.TempDir(), "copy")
		must(t, client.Import(cfg.Dir, &file))
		cfg.Password = "secret"
		c, err := client.Open(cfg)
		must(t, err)
		defer c.Close()
		if all, err := c.Messages(t.Context(), client.Filter{}); err != nil || len(all) != 1 || all[0].Text != "kept" {
			t.Errorf("the copy has %v (%v), want the note", all, err)
		}
	})
}
