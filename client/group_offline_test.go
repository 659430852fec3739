package client_test

import (
	"context"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// slowClock is a network on which checking the time takes ten seconds. A device checks it for a group's daily
// upkeep, and applies no handover meanwhile.
type slowClock struct{ client.Network }

func (n slowClock) Times(ctx context.Context, want int,
	known map[ident.NodeID]time.Time) (map[ident.NodeID]time.Time, error) {
	time.Sleep(10 * time.Second)
	return n.Network.Times(ctx, want, known)
}

// lateMail is a network that delivers the account's own mailbox an envelope per second, so that a device reads
// a group's mailbox first and acts on each handover before it sees what follows.
type lateMail struct{ client.Network }

func (n lateMail) Subscribe(ctx context.Context, m ident.MailboxID, build func() []byte, sign client.SignFunc,
	handle func(envelope.Envelope) error) error {
	return n.Network.Subscribe(ctx, m, build, sign, func(e envelope.Envelope) error {
		if e.Namespace < envelope.GroupLog {
			retry.Sleep(ctx, time.Second)
		}
		return handle(e)
	})
}

// Each history changes Bob's membership while his second device is off. The first is off when it returns.
func TestDeviceThatWasOffEndsWithItsSiblingsStatus(t *testing.T) {
	testenv.Extended(t)
	for name, c := range map[string]struct {
		member bool // before the device goes off
		steps  []string
		want   client.GroupStatus
	}{
		"invited":             {false, []string{"add", "rekey"}, client.GroupJoined},
		"invited and removed": {false, []string{"add", "remove"}, client.GroupRemoved},
		"invited and left":    {false, []string{"add", "leave"}, client.GroupLeft},
		"invited twice":       {false, []string{"add", "remove", "add", "rekey"}, client.GroupJoined},
		"removed":             {true, []string{"remove"}, client.GroupRemoved},
		"left":                {true, []string{"leave"}, client.GroupLeft},
		"removed and invited": {true, []string{"remove", "add", "rekey"}, client.GroupJoined},
		"left and invited":    {true, []string{"leave", "add"}, client.GroupJoined},
		"removed and left":    {true, []string{"remove", "add", "leave"}, client.GroupLeft},
	} {
		for line, wrap := range map[string]func(client.Network) client.Network{
			"fast": func(n client.Network) client.Network { return n },
			"slow": func(n client.Network) client.Network { return slowClock{n} },
			"late": func(n client.Network) client.Network { return lateMail{n} },
		} {
			t.Run(name+"/"+line, func(t *testing.T) {
				testenv.LongExcept(t, "removed_and_invited/late", "left_and_invited/slow", "invited_twice/fast")
				inFakeTime(t, func(t *testing.T, cluster mailboxes) {
					alice, _ := create(t, cluster, "Alice")
					bob, _ := create(t, cluster, "Bob")
					cfg := config(t, cluster, "bob-2")
					cfg.SetNetwork(wrap)
					away := linkByInviteWith(t, cfg, bob)
					approve(t, alice, bob)
					bob.group(t, "due for upkeep")
					id := alice.group(t, "walkers").ID
					if c.member {
						alice.let(t, id, bob)
					}
					time.Sleep(time.Minute)
					away.stop()
					for _, step := range c.steps {
						changeMembership(t, step, id, alice, bob)
						time.Sleep(time.Minute)
					}
					bob.stop()
					time.Sleep(25 * time.Hour)
					away = away.reopen(t)
					time.Sleep(time.Minute)
					g, err := away.Group(id).Get(t.Context())
					ok(t, "get group", err)
					if g.Status != c.want || g.Warning != "" || g.Cause != "" {
						t.Fatalf("got status %s, warning %q and cause %q, want only %s", g.Status, g.Warning,
							g.Cause, c.want)
					}
					if c.want == client.GroupJoined {
						alice.say(t, id, "hello")
						away.message(t, "hello")
					} else if n := away.CountGroupKeys(id); n != 0 {
						t.Errorf("%d rows hold keys of the group, want none", n)
					}
				})
			})
		}
	}
}

// noSync is a network on which a device cannot store anything for the account's other devices.
type noSync struct{ client.Network }

func (n noSync) Do(ctx context.Context, purpose string, m ident.MailboxID, b []byte,
	sign client.SignFunc) (*envelope.Response, ident.Path, error) {
	r, err := envelope.DecodeRequest(b)
	if err != nil {
		return nil, ident.Path{}, err
	}
	if put, ok := r.Ops[0].(envelope.Store); ok && put.Namespace == envelope.Sync {
		return nil, ident.Path{}, errLost
	}
	return n.Network.Do(ctx, purpose, m, b, sign)
}

// The second device records the earlier removal after the first has left, but before the first could say so.
func TestDepartureOutlastsAnEarlierRemovalThatIsRecordedLater(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		alice, _ := create(t, cluster, "Alice")
		bob, away := twoDevices(t, cluster, "Bob")
		approve(t, alice, bob)
		id := alice.group(t, "walkers").ID
		alice.let(t, id, bob)
		time.Sleep(time.Minute)
		away.stop()
		healthy := bob.cfg
		bob.cfg.SetNetwork(func(n client.Network) client.Network { return noSync{n} })
		bob = bob.reopen(t)
		for _, step := range []string{"remove", "add", "leave"} {
			changeMembership(t, step, id, alice, bob)
			time.Sleep(time.Minute)
		}
		bob.stop()
		away = away.reopen(t)
		time.Sleep(time.Minute)
		bob.cfg = healthy
		bob = bob.reopen(t)
		time.Sleep(5 * time.Minute)
		for i, d := range []*device{bob, away} {
			if g, err := d.Group(id).Get(t.Context()); err != nil || g.Status != client.GroupLeft {
				t.Errorf("device %d: got status %q, %v, want left", i+1, g.Status, err)
			}
		}
	})
}

func changeMembership(t *testing.T, step string, id ident.GroupID, admin, member *device) {
	t.Helper()
	switch step {
	case "add":
		admin.let(t, id, member)
	case "remove":
		ok(t, step, admin.Group(id).Remove(patient(t), member.id()))
	case "leave":
		ok(t, step, member.Group(id).Leave(patient(t)))
	case "rekey":
		ok(t, step, admin.Group(id).Rekey(patient(t)))
	}
}

func TestWarningEndsWithTheMembership(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		alice, _ := create(t, cluster, "Alice")
		bob, bob2 := twoDevices(t, cluster, "Bob")
		approve(t, alice, bob)
		id := alice.group(t, "walkers").ID
		alice.let(t, id, bob)
		bob2.in(t, id, "the group", status(client.GroupJoined))
		alice.stop()
		bob.stop()
		bob2 = bob2.damage(t, func(c *client.Client) error { return c.LoseGroup(id) })
		time.Sleep(15 * time.Minute)
		bob2.in(t, id, "a warning", func(g client.Group) bool { return g.Warning != "" })
		bob2.stop()
		bob = bob.reopen(t)
		ok(t, "leave", bob.Group(id).Leave(patient(t)))
		settleDocuments(t, bob)
		bob2 = bob2.reopen(t)
		if g := bob2.in(t, id, "the departure", status(client.GroupLeft)); g.Warning != "" {
			t.Errorf("got warning %q after leaving, want none", g.Warning)
		}
	})
}

// noMail is a network on which no direct message can be sent.
type noMail struct{ client.Network }

func (n noMail) Do(ctx context.Context, purpose string, m ident.MailboxID, b []byte,
	sign client.SignFunc) (*envelope.Response, ident.Path, error) {
	r, err := envelope.DecodeRequest(b)
	if err != nil {
		return nil, ident.Path{}, err
	}
	if put, ok := r.Ops[0].(envelope.Store); ok && put.Namespace == envelope.Inbox {
		return nil, ident.Path{}, errLost
	}
	return n.Network.Do(ctx, purpose, m, b, sign)
}

func TestInvitationOfALostDeviceIsMadeAgain(t *testing.T) {
	testenv.Extended(t)
	for _, how := range []string{"revoked", "recovered"} {
		t.Run(how, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T, cluster mailboxes) {
				alice, words := create(t, cluster, "Alice")
				bob, _ := create(t, cluster, "Bob")
				lost := linkByInvite(t, cluster, alice, "lost")
				approve(t, alice, bob)
				id := alice.group(t, "walkers").ID
				lost.cfg.SetNetwork(func(n client.Network) client.Network { return noMail{n} })
				lost = lost.reopen(t)
				lost.in(t, id, "the group", status(client.GroupJoined))
				lost.add(t, id, bob)
				time.Sleep(time.Minute)
				device := lost.Account().Device
				lost.stop()
				if _, err := bob.Group(id).Get(t.Context()); err == nil {
					t.Fatal("the invitation was sent")
				}
				if how == "revoked" {
					ok(t, "revoke", alice.Device(device).Revoke(patient(t)))
				} else {
					recovered(t, cluster, words, "rescue")
				}
				time.Sleep(5 * time.Minute)
				if g, err := bob.Group(id).Get(t.Context()); err != nil || g.Status != client.GroupJoined {
					t.Errorf("got status %q, %v, want joined", g.Status, err)
				}
			})
		})
	}
}
