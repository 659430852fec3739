package starlingtest_test

import (
	"testing"
	"time"
)

func TestSyncFailsForAChangeThatIsNotSent(t *testing.T) {
	play(t, 3, func(s *scene) {
		ctx := s.t.Context()
		hi := s.send(s.bob, idOf(s.alice), "hi")
		s.Sync()
		s.bob.Stop()
		s.do(s.bob.Message(hi).Pin(ctx))
		s.wantBehind(s.bob, "has not sent a change of a message")
		s.alice.Stop()
		s.do(s.bob.Message(hi).Edit(ctx, "hello"))
		s.wantBehind(s.bob, "has not sent a change of a message")
	})
}

func TestSyncFailsForMailThatItsSenderNoLongerHas(t *testing.T) {
	play(t, 3, func(s *scene) {
		ctx := s.t.Context()
		id := s.club(s.bob)
		s.bob.Stop()
		withdrawn := s.send(s.alice, idOf(s.bob), "withdrawn")
		s.Sync()
		s.do(s.alice.Message(withdrawn).DeleteForEveryone(ctx))
		s.Sync()
		must(s.t, s.alice.Conversation(idOf(s.bob)).Clear(ctx))
		s.Sync(s.alice, s.bob)

		s.send(s.alice, id, "cleared")
		s.Sync()
		must(s.t, s.alice.Conversation(id).Clear(ctx))
		s.wantBehind(s.bob, `lacks "cleared" from Alice`)

		deleted := s.send(s.alice, idOf(s.bob), "deleted")
		s.Sync()
		s.do(s.alice.Message(deleted).Delete(ctx))
		s.wantBehind(s.bob, `lacks "deleted" from Alice`)

		s.send(s.alice, idOf(s.bob), "from the lost phone")
		s.Sync()
		s.alice.Recover("new phone")
		s.wantBehind(s.bob, `lacks "from the lost phone" from Alice`)
	})
}

func TestSyncPassesAfterRecoveryFromAnOlderBackup(t *testing.T) {
	play(t, 3, func(s *scene) {
		ctx := s.t.Context()
		hi := s.send(s.alice, idOf(s.bob), "hi")
		s.Sync()
		must(s.t, s.bob.Backup().TurnOn(ctx))
		must(s.t, s.bob.Backup().Now(ctx))
		s.do(s.bob.Message(hi).React(ctx, "👍"))
		s.Sync()
		s.bob.Stop()
		bob := s.bob.Recover("new phone")
		bob.WaitMessage("hi")
		s.Sync()

		s.alice.Stop()
		s.do(bob.Message(hi).React(ctx, "🎉"))
		s.wantBehind(s.alice, "new phone has [reaction 🎉")
	})
}

func TestSyncPassesWithoutMailThatTheNodesHaveDropped(t *testing.T) {
	play(t, 3, func(s *scene) {
		hi := s.send(s.alice, idOf(s.bob), "hi")
		s.Sync()
		s.bob.Stop()
		s.do(s.alice.Message(hi).React(s.t.Context(), "👍"))
		dropped := s.send(s.alice, idOf(s.bob), "dropped")
		s.Sync()
		s.alice.Stop()
		s.Advance(time.Duration(s.alice.KeepDays()+2) * day)
		s.alice.Start()
		s.bob.Start()
		s.Sync()
		s.wantShown(s.bob, dropped, false)
	})
}
