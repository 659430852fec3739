package starlingtest_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
)

func TestSyncListsTheDifferences(t *testing.T) {
	play(t, 3, func(s *scene) {
		phone := s.alice
		laptop := phone.Link("laptop")
		s.Sync()
		laptop.Stop()
		must(s.t, phone.Rename(s.t.Context(), "Alice Liddell"))
		for i := range 12 {
			s.send(phone, idOf(phone), fmt.Sprint("note ", i))
		}
		s.Sync() // the laptop is off, so it does not count
		wantFailure(s.t, func() { s.Sync(phone, laptop) }, "Alice and laptop (off) differ:", "\n  profile: account\n",
			`name "Alice Liddell"`, "\n    Alice: \"note ", "\n    laptop: nothing\n", "messages: and 2 more")

		// Of two devices that are off, only the one that is behind fails.
		phone.Stop()
		s.Sync(phone)
		wantFailure(s.t, func() { s.Sync(laptop) }, "laptop (off) and Alice (off) differ:")
		phone.Start()
		s.wantBehind(laptop, "laptop (off) and Alice differ:")
	})
}

func TestSyncFailsForADeviceThatLacksMail(t *testing.T) {
	play(t, 3, func(s *scene) {
		ctx := s.t.Context()
		s.Sync()
		s.bob.Stop()
		hi := s.send(s.alice, idOf(s.bob), "hi")
		wantFailure(s.t, func() { s.Sync(s.alice, s.bob) }, "Bob (off) is behind:\n  lacks \"hi\" from Alice")
		s.alice.Stop()
		wantFailure(s.t, func() { s.Sync(s.alice, s.bob) }, `lacks "hi" from Alice`)
		s.alice.Start()
		s.wantBehind(s.bob, `lacks "hi" from Alice`)

		s.do(s.alice.Message(hi).Edit(ctx, "hello"))
		s.wantBehind(s.bob, `has "hi" with these changes by Alice: []; Alice has [text "hello"]`)
		s.do(s.alice.Message(hi).React(ctx, "👍"))
		s.wantBehind(s.bob, "Alice has [reaction 👍")
		s.do(s.bob.Message(hi).React(ctx, "🎉"))
		s.wantBehind(s.bob, `has other changes of its own to "hello" than Alice has received`)
		s.do(s.alice.Message(hi).DeleteForEveryone(ctx))
		s.wantBehind(s.bob, `lacks the deletion of "hello"`)

		s.send(s.bob, idOf(s.alice), "later")
		s.wantBehind(s.bob, `has not sent "later"`)
		must(s.t, s.bob.Rename(ctx, "Robert"))
		s.wantBehind(s.bob, `has not sent its changes of the document "profile"`)
	})
}

func TestSyncFailsForAMemberThatIsBehind(t *testing.T) {
	play(t, 3, func(s *scene) {
		ctx := s.t.Context()
		carol := s.contactOfAlice("Carol")
		id := s.club(carol)
		club := s.alice.Group(id)
		s.bob.Stop()
		must(s.t, club.Add(ctx, 0, idOf(s.bob)))
		s.wantBehind(s.bob, `has not joined the group "Club", in which Alice lists it`)
		must(s.t, club.SetRole(ctx, idOf(carol), client.RoleModerator))
		s.wantBehind(s.bob, `has the group "Club" with Alice`, "(member); Alice has", "(moderator)")
		s.send(carol, id, "hello all")
		s.wantBehind(s.bob, `lacks "hello all" from Carol`)
		must(s.t, club.Remove(ctx, idOf(carol)))
		s.wantBehind(s.bob, `has the group "Club"`, "Carol")
		must(s.t, club.Disband(ctx))
		s.wantBehind(s.bob, `lists Alice in the group "Club", whose status there is "disbanded"`)
	})
}

func TestSyncPassesWithoutMailThatIsNotOwed(t *testing.T) {
	play(t, 3, func(s *scene) {
		ctx := s.t.Context()
		id := s.club()
		early := s.send(s.alice, id, "before Bob")
		s.Sync()
		must(s.t, s.alice.Group(id).Add(ctx, 0, idOf(s.bob)))

		deleted := s.send(s.alice, idOf(s.bob), "deleted")
		s.bob.WaitMessage("deleted")
		s.do(s.bob.Message(deleted).Delete(ctx))
		s.Sync()
		cleared := s.send(s.alice, id, "cleared")
		s.bob.WaitMessage("cleared")
		must(s.t, s.bob.Conversation(id).Clear(ctx))

		must(s.t, s.bob.Contact(idOf(s.alice)).Block(ctx))
		blocked := s.send(s.alice, id, "blocked")
		s.send(s.alice, idOf(s.bob), "blocked too")
		s.Sync()
		must(s.t, s.bob.Contact(idOf(s.alice)).Unblock(ctx))
		s.Sync()

		must(s.t, s.alice.Group(id).Remove(ctx, idOf(s.bob)))
		between := s.send(s.alice, id, "without Bob")
		s.Sync()
		must(s.t, s.alice.Group(id).Add(ctx, 0, idOf(s.bob)))
		s.Sync()
		tablet := s.bob.Link("tablet")
		s.Sync()
		for _, m := range []client.Ref{early, deleted, cleared, blocked, between} {
			s.wantShown(tablet, m, false)
		}

		must(s.t, s.alice.Conversation(idOf(s.bob)).SetTimer(ctx, client.Timer{After: time.Hour}))
		s.Sync()
		s.bob.Stop()
		tablet.Stop()
		s.send(s.alice, idOf(s.bob), "disappears")
		s.Sync()
		s.alice.Stop()
		s.Advance(2 * time.Hour)
		s.Sync(s.bob, tablet)
	})
}

func TestSyncPassesWhileUsersHaveYetToAnswer(t *testing.T) {
	play(t, 3, func(s *scene) {
		ctx := s.t.Context()
		stranger := s.NewAccount("Carol")
		s.send(s.alice, idOf(stranger), "a request")
		id := s.club(s.bob, stranger)
		if got := s.group(stranger, id).Status; got != client.GroupInvited {
			s.t.Fatalf("got the status %q, want an open invitation", got)
		}
		s.send(s.bob, id, "hello")
		stranger.Stop()
		s.Sync(s.alice, s.bob, stranger)
		stranger.Start()
		must(s.t, stranger.Group(id).Decline(ctx))
		must(s.t, stranger.Contact(idOf(s.alice)).Decline(ctx))
		s.Sync()

		s.alice.Stop() // the only admin
		must(s.t, s.bob.Group(id).Leave(ctx))
		s.Sync()
		s.wantBehind(s.alice, `lists Bob in the group "Club"`)
	})
}

func TestSyncComparesVotes(t *testing.T) {
	play(t, 3, func(s *scene) {
		ctx := s.t.Context()
		carol := s.contactOfAlice("Carol")
		id := s.club(s.bob, carol)
		sent, err := s.alice.Send(ctx, id, client.Outgoing{Poll: &client.OutgoingPoll{Question: "When?", Options: []string{"now", "later"}}})
		must(s.t, err)
		poll := client.Ref{Author: idOf(s.alice), ID: sent.ID}
		s.Sync()
		s.bob.Stop()
		s.do(carol.Message(poll).Vote(ctx, 1))
		s.wantBehind(s.bob, "Carol has [vote for 2]")
		s.do(s.alice.Message(poll).ClosePoll(ctx))
		s.wantBehind(s.bob, "closed")
	})
}
