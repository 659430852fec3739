package starlingtest_test

import "testing"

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
