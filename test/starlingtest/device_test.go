package starlingtest_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
)

func TestChangesOfAGroupWaitForStart(t *testing.T) {
	play(t, 3, func(s *scene) {
		ctx := s.t.Context()
		carol := s.contactOfAlice("Carol")
		id := s.club(s.bob)
		s.alice.Stop()
		club := s.alice.Group(id)
		began := time.Now()
		must(s.t, club.SetInfo(ctx, client.GroupInfo{Name: new("Choir")}))
		must(s.t, club.SetRole(ctx, idOf(s.bob), client.RoleAdmin))
		must(s.t, club.Add(ctx, 0, idOf(carol)))
		if took := time.Since(began); took > 0 {
			s.t.Errorf("the changes took %v of fake time, want none", took)
		}
		s.Sync()
		if got := s.group(s.bob, id).Name; got != "Club" {
			s.t.Errorf("before Start: got the name %q, want the old one", got)
		}
		s.wantBehind(s.alice, `has not sent the change "role" of the group "Club"`)
		if got := s.group(s.bob, id); got.Name != "Choir" || got.Role != client.RoleAdmin || len(got.Members) != 3 {
			s.t.Errorf("after Start: got %+v, want all three changes", got)
		}
	})
}

func TestCallsThatFailWhileOffHaveNoEffect(t *testing.T) {
	play(t, 3, func(s *scene) {
		phone := s.alice
		laptop := phone.Link("laptop")
		id := s.club(s.bob)
		link, err := phone.Group(id).CreateLink(s.t.Context(), time.Now().Add(day), 1, 0)
		must(s.t, err)
		carol := s.NewAccount("Carol")
		s.Sync()
		before, err := phone.SharedState(s.t.Context())
		must(s.t, err)
		phone.Stop()
		carol.Stop()
		errOf := func(_ any, err error) error { return err }
		other := phone.Device(laptop.Account().Device)
		for name, call := range map[string]func(context.Context) error{
			"CreateGroup": func(ctx context.Context) error { return errOf(phone.CreateGroup(ctx, client.GroupInfo{}, "")) },
			"CreateLink": func(ctx context.Context) error {
				return errOf(phone.Group(id).CreateLink(ctx, time.Now().Add(day), 1, 0))
			},
			"JoinGroup":    func(ctx context.Context) error { return errOf(carol.JoinGroup(ctx, link.Link)) },
			"ClearMailbox": phone.Group(id).ClearMailbox,
			"Revoke":       other.Revoke,
			"Rename":       func(ctx context.Context) error { return errOf(other.Rename(ctx, "desktop")) },
			"Claim":        func(ctx context.Context) error { return phone.Username("alice").Claim(ctx, nil) },
			"TurnOn":       phone.Backup().TurnOn,
			"SyncToHeads":  phone.SyncToHeads,
			"Flush":        phone.Flush,
		} {
			ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
			if err := call(ctx); !errors.Is(err, client.ErrUnavailable) || ctx.Err() != nil {
				s.t.Errorf("%s: got %v, and %v of its context, want Unavailable at once", name, err, ctx.Err())
			}
			cancel()
		}
		phone.Start()
		carol.Start()
		s.Sync()
		after, err := phone.SharedState(s.t.Context())
		must(s.t, err)
		if differences := before.Diff(after); len(differences) > 0 {
			s.t.Errorf("got the changes %+v, want none", differences)
		}
	})
}

func TestRecoveryReplacesAllDevices(t *testing.T) {
	play(t, 3, func(s *scene) {
		laptop := s.bob.Link("laptop")
		id := s.club(s.bob)
		old := s.send(s.alice, idOf(s.bob), "old")
		s.send(s.alice, id, "old in the group")
		s.Sync()
		must(s.t, laptop.CheckPhrase(laptop.Phrase()))
		s.bob.Stop()

		phone := s.bob.Recover("new phone")
		s.Sync()
		if !laptop.Account().Replaced || idOf(phone) != idOf(s.bob) {
			s.t.Errorf("got the laptop %+v and the phone %+v, want the phone in the laptop's place", laptop.Account(), phone.Account())
		}
		s.wantShown(phone, old, false)
		fresh := s.send(s.alice, idOf(phone), "new")
		s.Sync()
		s.wantShown(phone, fresh, true)
		wantFailure(s.t, func() { s.Sync(laptop) }, "laptop (removed from the account)")
		phone.Stop()
		s.Sync(phone)
	})
}
