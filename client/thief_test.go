package client_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/hostile"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// A theft is Alice, whose second device a thief has, and her contact Bob.
type theft struct {
	*testing.T
	m          mailboxes
	alice, bob *device
	phrase     string
	thief      *hostile.Thief
}

func afterTheft(t *testing.T, story func(s *theft)) {
	t.Helper()
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		s := &theft{T: t, m: m}
		s.alice, s.phrase = create(t, m, "Alice")
		s.bob, _ = create(t, m, "Bob")
		stolen := link(t, m, s.alice, s.phrase, "stolen")
		befriend(t, s.alice, s.bob)
		stolen.kill(t)
		keys, err := hostile.StealKeys(stolen.cfg.Dir)
		must(t, err)
		s.thief = &hostile.Thief{Keys: keys, Do: func(ctx context.Context, r *envelope.Request) (*envelope.Response, error) {
			resp, _, err := m.Do(ctx, "send", r.Mailbox, r.Encode(), unsigned)
			return resp, err
		}}
		story(s)
	})
}

var removals = []string{"revoke", "lost", "recover"}

// remove takes the stolen device out of the account in one of the ways in removals.
func (s *theft) remove(how string) {
	s.Helper()
	time.Sleep(time.Second)
	switch stolen := s.alice.Device(s.thief.Keys.Device()); how {
	case "revoke":
		must(s, stolen.Revoke(patient(s)))
	case "lost":
		must(s, stolen.Expel(patient(s), s.phrase))
	case "recover":
		s.alice.kill(s)
		cfg := config(s, s.m, "alice-new")
		c, _, err := client.Restore(patient(s), cfg, s.phrase, client.RestoreOptions{NoWait: true})
		must(s, err)
		s.alice = run(s, c, cfg)
	}
	time.Sleep(time.Minute)
}

// skip lets time pass while Alice's and Bob's devices are off.
func (s *theft) skip(d time.Duration) {
	s.alice.kill(s)
	s.bob.kill(s)
	time.Sleep(d)
	s.alice, s.bob = s.alice.reopen(s), s.bob.reopen(s)
	time.Sleep(time.Minute)
}

func (s *theft) write(to *device, bodies ...*bodyv1.Body) {
	s.Helper()
	for _, body := range bodies {
		must(s, s.thief.Send(s.Context(), to.id(), body))
	}
	time.Sleep(time.Minute)
}

// wantFrom checks the texts that d shows as an account's, and those that it shows as unverified.
func (d *device) wantFrom(t testing.TB, id ident.AccountID, verified, unverified []string) {
	t.Helper()
	synctest.Wait()
	all, err := d.Messages(t.Context(), client.Filter{Conversation: id.String()})
	must(t, err)
	claimed, err := d.Contact(id).Claimed(t.Context())
	must(t, err)
	all = append(all, claimed...)
	got := map[bool][]string{}
	for _, m := range all {
		if m.From == id && m.Notice == nil {
			got[m.Unverified] = append(got[m.Unverified], m.Text)
		}
	}
	if !slices.Equal(got[false], verified) || !slices.Equal(got[true], unverified) {
		t.Errorf("%s shows %q and unverified %q, want %q and %q", d.cfg.Label, got[false], got[true], verified, unverified)
	}
}

// Bob hears nothing from Alice between the removal and the thief's mail.
func TestRemovedDeviceIsNoSender(t *testing.T) {
	testenv.Extended(t)
	for _, how := range removals {
		for _, rotations := range []int{0, 2} {
			t.Run(fmt.Sprint(how, "/", rotations), func(t *testing.T) {
				afterTheft(t, func(s *theft) {
					edited := s.alice.send(s, s.bob.id(), "one")
					deleted := s.alice.send(s, s.bob.id(), "two")
					s.remove(how)
					if how == "revoke" {
						s.skip(24 * time.Hour)
					}
					for range rotations {
						must(s, s.thief.Rotate())
					}
					text := hostile.Text("send money")
					text.Profile = &bodyv1.Profile{Name: "Mallory", ChangedAt: time.Now().UnixMilli()}
					s.write(s.bob, hostile.Edit(edited.ID, "forged"), hostile.Deletion(deleted.ID), text)
					s.alice.send(s, s.bob.id(), "three")
					if got := s.bob.message(s, "three"); got.FromName != "Alice" {
						s.Errorf("Bob calls her %q", got.FromName)
					}
					s.skip(5 * 24 * time.Hour)
					s.bob.wantFrom(s, s.alice.id(), []string{"hello", "one", "two", "three"}, []string{"send money"})
				})
			})
		}
	}
}

func TestLogOutranksCertificatesInMail(t *testing.T) {
	testenv.Extended(t)
	for _, how := range removals {
		for _, rotations := range []int{1, 12} {
			t.Run(fmt.Sprint(how, "/", rotations), func(t *testing.T) {
				afterTheft(t, func(s *theft) {
					for range rotations {
						must(s, s.thief.Rotate())
					}
					s.write(s.bob, hostile.Text("before"))
					s.remove(how)
					s.alice.send(s, s.bob.id(), "it is me")
					s.bob.message(s, "it is me")
					s.bob.send(s, s.alice.id(), "welcome back")
					s.alice.message(s, "welcome back")
					s.write(s.bob, hostile.Text("after"))
					s.bob.wantFrom(s, s.alice.id(), []string{"hello", "before", "it is me"}, []string{"after"})
				})
			})
		}
	}
}

func TestStrangerIsLookedUpWhenTheRequestIsOpened(t *testing.T) {
	testenv.Extended(t)
	for _, how := range []string{"revoke", "lost"} {
		for _, answer := range []string{"open", "accept", "reply"} {
			t.Run(how+"/"+answer, func(t *testing.T) {
				afterTheft(t, func(s *theft) {
					n := &countingLookups{Network: s.m}
					cfg := config(s, s.m, "carol-1")
					cfg.SetNetwork(func(client.Network) client.Network { return n })
					carol, phrase := createWith(s, cfg, "Carol")
					s.write(carol, hostile.Text("early"))
					s.remove(how)
					carol.kill(s)
					s.skip(24 * time.Hour)
					carol = carol.reopen(s)
					must(s, s.thief.Rotate())
					s.write(carol, hostile.Text("late"))
					tablet := link(s, s.m, carol, phrase, "carol-2")
					time.Sleep(time.Minute)
					if got := n.count.Load(); got != 0 {
						s.Errorf("Carol's device made %d lookups before she opened the request", got)
					}
					var err error
					switch answer {
					case "open":
						_, err = carol.Conversation(s.alice.id()).MarkRead(patient(s))
						must(s, err)
						_, err = tablet.Conversation(s.alice.id()).MarkRead(patient(s))
					case "accept":
						_, err = carol.Contact(s.alice.id()).Accept(patient(s))
					case "reply":
						carol.send(s, s.alice.id(), "who is this?")
					}
					must(s, err)
					time.Sleep(time.Minute)
					for _, d := range []*device{carol, tablet} {
						d.wantFrom(s, s.alice.id(), []string{"early"}, []string{"late"})
					}
				})
			})
		}
	}
}

type countingLookups struct {
	client.Network
	count atomic.Int32
}

func (n *countingLookups) Do(ctx context.Context, purpose string, m ident.MailboxID, b []byte,
	sign client.SignFunc) (*envelope.Response, ident.Path, error) {
	if purpose == client.PurposeFetch {
		n.count.Add(1)
	}
	return n.Network.Do(ctx, purpose, m, b, sign)
}

func TestRemovedDeviceInvitesNobody(t *testing.T) {
	afterTheft(t, func(s *theft) {
		carol, _ := create(s, s.m, "Carol")
		carol.kill(s)
		s.remove("lost")
		// The thief sends, under its own keys, an invitation that the nodes have not delivered.
		g, err := s.alice.CreateGroup(patient(s), client.GroupInfo{Name: new("team")}, client.GroupShared)
		must(s, err)
		err = s.alice.Group(g.ID).Add(patient(s), 0, carol.id())
		must(s, err)
		time.Sleep(time.Minute)
		keys, err := hostile.StealKeys(carol.cfg.Dir)
		must(s, err)
		in, err := keys.Open(s.m.Held(keys.Mailbox(), envelope.Inbox)[0], func(ident.AccountID) *account.Chain { return nil })
		must(s, err)
		invitation := new(bodyv1.Body)
		must(s, proto.Unmarshal(in.Body, invitation))
		authority, _ := keys.Authority()
		drop := &envelope.Request{Mailbox: keys.Mailbox(), Authority: authority.Public(),
			Ops: []envelope.Op{envelope.DeleteBefore{Namespace: envelope.Inbox, Before: math.MaxInt64}}}
		_, _, err = s.m.Do(s.Context(), "", drop.Mailbox, drop.Encode(), core.SignWith(authority))
		must(s, err)
		carol = carol.reopen(s)
		s.write(carol, invitation)
		if got, err := carol.Group(g.ID).Get(s.Context()); err != nil || got.Status != client.GroupInvited {
			s.Fatalf("before the check: got %q, %v, want an invitation", got.Status, err)
		}
		if err := carol.Group(g.ID).Accept(patient(s)); !errors.Is(err, client.ErrNotFound) {
			s.Errorf("accept: got %v, want NotFound", err)
		}
	})
}

func TestPostdatedProfileDoesNotOutlastItsDevice(t *testing.T) {
	afterTheft(t, func(s *theft) {
		text := hostile.Text("before")
		text.Profile = &bodyv1.Profile{Name: "Mallory", ChangedAt: time.Now().AddDate(10, 0, 0).UnixMilli()}
		s.write(s.bob, text)
		s.remove("lost")
		s.alice.send(s, s.bob.id(), "after")
		if got := s.bob.message(s, "after"); got.FromName != "Alice" {
			s.Errorf("Bob calls her %q", got.FromName)
		}
	})
}

func TestPostdatedRotationGainsNoDay(t *testing.T) {
	afterTheft(t, func(s *theft) {
		keys := s.thief.Keys
		change, err := keys.Rotate(rand.Reader, account.Rotation{}, time.Now().Add(23*time.Hour))
		must(s, err)
		authority, _ := keys.Authority()
		resp, _, err := s.m.Do(s.Context(), "", keys.Mailbox(), change.Request.Encode(), core.SignWith(authority))
		must(s, err)
		must(s, resp.Err())
		s.remove("revoke")
		s.skip(24 * time.Hour)
		s.write(s.bob, hostile.Text("send money"))
		s.bob.wantFrom(s, s.alice.id(), []string{"hello"}, []string{"send money"})
	})
}

// The thief asks an admin who is no contact to replace Alice's keys with its own.
func TestRemovedDeviceCannotRejoinAGroup(t *testing.T) {
	testenv.Extended(t)
	for _, how := range []string{"revoke", "lost"} {
		for _, rotations := range []int{0, 2} {
			t.Run(fmt.Sprint(how, "/", rotations), func(t *testing.T) {
				afterTheft(t, func(s *theft) {
					carol, _ := create(s, s.m, "Carol")
					id := s.bob.group(s.T, "team").ID
					befriend(s, s.bob, carol)
					s.bob.add(s.T, id, s.alice)
					s.bob.add(s.T, id, carol)
					time.Sleep(time.Minute)
					must(s, s.bob.Group(id).SetRole(patient(s), carol.id(), client.RoleAdmin))
					s.remove(how)
					time.Sleep(10 * time.Minute)
					before, err := carol.Group(id).Get(s.Context())
					must(s, err)
					for range rotations {
						must(s, s.thief.Rotate())
					}
					keys, err := groups.NewKeys(rand.Reader)
					must(s, err)
					credential, err := s.thief.Keys.Vouch(groups.CredentialBytes(id, s.alice.id(), keys.SignPublic()))
					must(s, err)
					s.write(carol, &bodyv1.Body{Kind: &bodyv1.Body_GroupReturn{GroupReturn: &bodyv1.GroupReturn{
						GroupId: id[:], Request: groups.NewReturn(id, s.alice.id(), keys, credential)}}})
					after, err := carol.Group(id).Get(s.Context())
					must(s, err)
					if after.Commits != before.Commits || len(after.Pending) > 0 {
						s.Errorf("got %d commits and pending %+v, want %d and none", after.Commits, after.Pending, before.Commits)
					}
				})
			})
		}
	}
}
