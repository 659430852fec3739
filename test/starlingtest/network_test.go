package starlingtest_test

import (
	"errors"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/test/starlingtest"
)

func TestPartitionHoldsMailUntilHeal(t *testing.T) {
	play(t, 3, func(s *scene) {
		s.Sync()
		s.Partition(s.bob)
		hi := s.send(s.alice, idOf(s.bob), "hi")
		s.Sync(s.alice)
		wantFailure(s.t, func() { s.Sync() }, "Bob (cut off) is behind:\n  lacks \"hi\"")
		s.Advance(time.Hour)
		s.wantShown(s.bob, hi, false)
		s.Heal()
		s.Sync()
		s.wantShown(s.bob, hi, true)
	})
}

func TestMajorityServesBesideAPartitionedLeader(t *testing.T) {
	play(t, 5, func(s *scene) {
		laptop := s.bob.Link("laptop")
		s.Sync()
		s.Partition(starlingtest.Node(s.Leader(idOf(s.bob))), laptop)
		time.Sleep(time.Minute)
		hi := s.send(s.alice, idOf(s.bob), "hi")
		s.Sync(s.alice, s.bob)
		s.wantShown(s.bob, hi, true)
		s.wantShown(laptop, hi, false)
		s.Heal()
		s.Sync()
		s.wantShown(laptop, hi, true)
	})
}

func TestSlowLinkDelaysMail(t *testing.T) {
	play(t, 3, func(s *scene) {
		const delay = 800 * time.Millisecond
		for _, step := range []struct {
			text  string
			delay time.Duration
		}{{"slow", delay}, {"fast again", 0}} {
			s.Sync()
			s.Slow(s.bob, step.delay)
			began := time.Now()
			s.send(s.alice, idOf(s.bob), step.text)
			s.bob.WaitMessage(step.text)
			if took := time.Since(began); (took >= delay) != (step.delay > 0) {
				s.t.Errorf("with a delay of %v: the message took %v of fake time", step.delay, took)
			}
		}
	})
}

func TestAdvanceLetsDevicesWorkOnEachDay(t *testing.T) {
	play(t, 3, func(s *scene) {
		ctx := s.t.Context()
		s.club(s.bob)
		began := time.Now()
		s.do(s.alice.Schedule(ctx, idOf(s.bob), client.Outgoing{Text: "on the third day"}, began.Add(60*time.Hour)))
		s.Advance(7 * day)
		if got := time.Since(began); got < 7*day || got > 7*day+time.Second {
			s.t.Errorf("got %v of fake time, want a week", got)
		}
		if got := s.bob.WaitMessage("on the third day").ReceivedAt.Sub(began); got < 60*time.Hour || got > 3*day {
			s.t.Errorf("the scheduled message arrived after %v, want on the third day", got)
		}
		s.Sync()
	})
}

func TestRunningDevicesOutlastKeepDays(t *testing.T) {
	testenv.Long(t)
	play(t, 3, func(s *scene) {
		laptop := s.alice.Link("laptop")
		s.Sync()
		s.Advance(time.Duration(s.alice.KeepDays()+10) * day)
		s.Sync()
		must(s.t, errors.Join(s.alice.CheckActive(), laptop.CheckActive()))
	})
}

func TestMistakesInFakeTimeAreExplained(t *testing.T) {
	play(t, 3, func(s *scene) {
		wantFailure(s.t, func() { s.Partition() }, "got no hosts")
		wantFailure(s.t, func() { s.Partition(s.bob, starlingtest.Node(4)) }, "no node 4: want 1 to 3")
		wantFailure(s.t, func() { s.Slow(s.bob, -time.Second) }, "is negative")
		wantFailure(s.t, func() { s.Advance(-time.Second) }, "is negative")
		wantFailure(s.t, func() { starlingtest.NewCluster(nil, starlingtest.Config{File: s.File()}) }, "from fake time")
		s.send(s.alice, idOf(s.bob), "nothing was cut")
		s.Sync()
	})
}
