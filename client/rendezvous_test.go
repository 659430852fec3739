package client_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// invite starts a new device that shows an invitation, and returns that and what comes of it.
func invite(t testing.TB, cfg client.Config) (text string, joined <-chan *client.Client) {
	t.Helper()
	shown := make(chan string, 1)
	done := make(chan *client.Client, 1)
	go func() {
		c, err := client.Join(patient(t), cfg,
			client.JoinOptions{OnInvite: func(s string, _ ident.DeviceID) { shown <- s }})
		if err != nil && t.Context().Err() == nil {
			t.Errorf("join: %v", err)
			close(shown)
		}
		done <- c
	}()
	text, ok := <-shown
	if !ok {
		t.FailNow()
	}
	return text, done
}

// linkByInvite joins a new device to the account of by, which reads its invitation.
func linkByInvite(t testing.TB, cluster home, by *device, label string) *device {
	t.Helper()
	return linkByInviteWith(t, config(t, cluster, label), by)
}

func linkByInviteWith(t testing.TB, cfg client.Config, by *device) *device {
	t.Helper()
	text, joined := invite(t, cfg)
	if d, err := by.LinkDevice(patient(t), text); err != nil || d.Label != cfg.Label {
		t.Fatalf("link: got %+v, %v, want %s", d, err, cfg.Label)
	}
	c := <-joined
	if c == nil {
		t.FailNow()
	}
	return run(t, c, cfg)
}

func TestInvitationLinksWithoutThePhrase(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		alice1, _ := create(t, cluster, "Alice")
		bob, _ := create(t, cluster, "Bob")
		if _, err := alice1.AddContact(patient(t), bob.id(), "bobby"); err != nil {
			t.Fatal(err)
		}
		alice2 := linkByInvite(t, cluster, alice1, "alice-2")
		if a := alice2.Account(); a.ID != alice1.id() || a.Name != "Alice" || a.Generation != 2 {
			t.Errorf("linked account: got %+v, want Alice at generation 2", a)
		}
		if contacts, err := alice2.Contacts(t.Context()); err != nil || len(contacts) != 1 ||
			contacts[0].Nick != "bobby" {
			t.Errorf("contacts: got %+v, %v, want bobby", contacts, err)
		}
		alice1.next(t, "the new device", func(e client.Event) bool {
			return e.Kind == client.EventDevice && e.Device.Kind == "linked" &&
				e.Device.Device == alice2.Account().Device
		})
		alice3 := linkByInvite(t, cluster, alice2, "alice-3")
		bob.send(t, alice1.id(), "to all")
		for _, d := range []*device{alice1, alice2, alice3} {
			d.message(t, "to all")
		}
		alice3.send(t, bob.id(), "from the third")
		bob.message(t, "from the third")
		alice1.message(t, "from the third")
		if contacts, err := bob.Contacts(t.Context()); err != nil || len(contacts) != 1 ||
			len(contacts[0].Events) != 0 {
			t.Errorf("Bob's view: got %+v, %v, want no event: nobody sees a link", contacts, err)
		}
		// The device survives a restart, and its profile takes no second account.
		alice2 = alice2.reopen(t)
		bob.send(t, alice1.id(), "after a restart")
		alice2.message(t, "after a restart")
		alice2.stop()
		if _, err := client.Join(patient(t), alice2.cfg, client.JoinOptions{}); !errors.Is(err,
			fault.Exists) {
			t.Errorf("join again: got %v, want exists", err)
		}
	})
}

func TestInvitationIsRefused(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		alice, _ := create(t, cluster, "Alice")
		mallory, _ := create(t, cluster, "Mallory")
		cfg := config(t, cluster, "tablet")
		text, joined := invite(t, cfg)
		for name, try := range map[string]struct {
			text string
			kind fault.Kind
		}{
			"mistyped":           {text[:len(text)-1], fault.Invalid},
			"of another cluster": {alice.ForeignInvite(), fault.Denied},
			"that nobody shows":  {alice.LonelyInvite(), fault.NotFound},
		} {
			if _, err := alice.LinkDevice(patient(t), try.text); fault.KindOf(err) != try.kind {
				t.Errorf("an invitation %s: got %v, want kind %v", name, err, try.kind)
			}
		}
		if _, err := alice.LinkDevice(patient(t), text); err != nil {
			t.Fatal(err)
		}
		c := <-joined
		if c == nil {
			t.FailNow()
		}
		tablet := run(t, c, cfg)
		if tablet.id() != alice.id() {
			t.Errorf("the tablet is of %s, want Alice", tablet.id())
		}
		// It is used up: nobody else can take the device over with it.
		if _, err := mallory.LinkDevice(patient(t), text); !errors.Is(err, fault.NotFound) {
			t.Errorf("a used invitation: got %v, want not found", err)
		}
	})
}

// TestInvitationOutlivesTheNewDevicesProcess ends the new device while its invitation is read.
func TestInvitationOutlivesTheNewDevicesProcess(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		alice, _ := create(t, cluster, "Alice")
		cfg := config(t, cluster, "tablet")
		first := make(chan string, 1)
		ctx, die := context.WithCancel(patient(t))
		gone := make(chan error, 1)
		go func() {
			_, err := client.Join(ctx, cfg,
				client.JoinOptions{OnInvite: func(s string, _ ident.DeviceID) { first <- s }})
			gone <- err
		}()
		text := <-first
		die()
		if err := <-gone; !errors.Is(err, fault.Unavailable) {
			t.Fatalf("join that was ended: got %v, want unavailable", err)
		}
		if _, err := alice.LinkDevice(patient(t), text); err != nil {
			t.Fatal(err)
		}
		var again string
		c, err := client.Join(patient(t), cfg,
			client.JoinOptions{OnInvite: func(s string, _ ident.DeviceID) { again = s }})
		if err != nil {
			t.Fatal(err)
		}
		tablet := run(t, c, cfg)
		if tablet.id() != alice.id() || again != text {
			t.Errorf("after a restart: account %s with invitation %q, want Alice and the same one",
				tablet.id(), again)
		}
	})
}

// brief is a network whose process dies after some requests: from then on nothing gets out.
type brief struct {
	client.Network
	left *atomic.Int32
	die  func()
}

func (n brief) Do(ctx context.Context, purpose string, mailbox ident.MailboxID, request []byte,
	sign client.SignFunc) (*envelope.Response, ident.Path, error) {
	if n.left.Add(-1) < 0 {
		n.die()
		return nil, ident.Path{}, fault.New(fault.Unavailable, "send", "dead")
	}
	return n.Network.Do(ctx, purpose, mailbox, request, sign)
}

// TestLinkSurvivesDeathAtEveryRequest kills the new device's process at each request in turn, and goes on
// afterwards: one device joins, once.
func TestLinkSurvivesDeathAtEveryRequest(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		alice, _ := create(t, cluster, "Alice")
		cfg := config(t, cluster, "tablet")
		var left atomic.Int32
		var first string
		var joined *client.Client
		for n := int32(1); joined == nil; n++ {
			if n > 60 {
				t.Fatal("it never joins")
			}
			left.Store(n)
			ctx, die := context.WithCancel(patient(t))
			mortal := cfg
			mortal.SetNetwork(func(inner client.Network) client.Network { return brief{inner, &left, die} })
			var linking sync.WaitGroup
			c, err := client.Join(ctx, mortal, client.JoinOptions{OnInvite: func(s string, _ ident.DeviceID) {
				if first == "" {
					first = s
					linking.Go(func() {
						if _, err := alice.LinkDevice(patient(t), s); err != nil {
							t.Errorf("link: %v", err)
						}
					})
				}
				if s != first {
					t.Errorf("the invitation changed after %d requests", n)
				}
			}})
			linking.Wait()
			die()
			if err == nil {
				joined = c
			}
		}
		tablet := run(t, joined, cfg)
		left.Store(1 << 30)
		if err := alice.SyncToHeads(patient(t)); err != nil {
			t.Fatal(err)
		}
		ds, err := alice.Devices(t.Context())
		if err != nil || len(ds.Devices) != 2 || tablet.id() != alice.id() {
			t.Errorf("devices: got %+v, %v, want Alice's two", ds.Devices, err)
		}
	})
}

// TestLinkResumesAfterACrashBeforeItsAnswer: the generation was made, and the process that made it died.
func TestLinkResumesAfterACrashBeforeItsAnswer(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		cfg := config(t, cluster, "Alice-1")
		var fail atomic.Bool
		cfg.SetNetwork(func(inner client.Network) client.Network { return lastWord{inner, &fail} })
		alice, _ := createWith(t, cfg, "Alice")
		tcfg := config(t, cluster, "tablet")
		text, joined := invite(t, tcfg)
		fail.Store(true)
		if _, err := alice.LinkDevice(patient(t), text); !errors.Is(err, fault.Unavailable) {
			t.Fatalf("link without its answer: got %v, want unavailable", err)
		}
		fail.Store(false)
		if d, err := alice.LinkDevice(patient(t), text); err != nil || d.Label != "tablet" {
			t.Fatalf("link again: got %+v, %v", d, err)
		}
		c := <-joined
		if c == nil {
			t.FailNow()
		}
		tablet := run(t, c, tcfg)
		if a := tablet.Account(); a.ID != alice.id() || a.Generation != 2 {
			t.Errorf("the tablet: got %+v, want Alice at generation 2", a)
		}
	})
}

// lastWord loses stores under the key of an answer.
type lastWord struct {
	client.Network
	fail *atomic.Bool
}

func (n lastWord) Do(ctx context.Context, purpose string, mailbox ident.MailboxID, request []byte,
	sign client.SignFunc) (*envelope.Response, ident.Path, error) {
	r, err := envelope.DecodeRequest(request)
	if err == nil && n.fail.Load() {
		if put, ok := r.Ops[0].(envelope.Store); ok && put.Namespace == envelope.Blobs {
			return nil, ident.Path{}, fault.New(fault.Unavailable, "send", "lost")
		}
	}
	return n.Network.Do(ctx, purpose, mailbox, request, sign)
}

// TestCrashAfterTheAnswerResumes loses the acknowledgement of the answer to an invitation: reading the
// invitation again goes on where it was.
func TestCrashAfterTheAnswerResumes(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		net := &tapped{}
		alice := createTapped(t, cluster, "Alice", net)
		text, joined := invite(t, config(t, cluster, "alice-2"))
		lost := false
		net.tap(func(_ string, r *envelope.Request, _ *envelope.Response) error {
			if put, ok := r.Ops[0].(envelope.Store); ok && put.Namespace == envelope.Blobs &&
				put.IfHead != nil &&
				!lost {
				lost = true
				return errLost
			}
			return nil
		})
		if _, err := alice.LinkDevice(patient(t), text); !errors.Is(err, fault.Unavailable) {
			t.Fatalf("first time: got %v, want that the answer was lost", err)
		}
		alice = alice.reopen(t)
		d, err := alice.LinkDevice(patient(t), text)
		if err != nil || d.Label != "alice-2" {
			t.Errorf("second time: got %+v, %v, want the device", d, err)
		}
		c := <-joined
		if c.Account().ID != alice.id() {
			t.Errorf("got a device of %s, want of Alice", c.Account().ID)
		}
		c.Close()
	})
}

func TestExpiredWaitLeavesNoDeviceLinkBehind(t *testing.T) {
	testenv.Extended(t)
	onAnyNodes(t, func(t *testing.T, w *swarmtest.World) {
		mallory := createIn(t, w, "Mallory")
		link, err := mallory.NewDeviceLink(patient(t))
		must(t, err)
		cfg := mallory.cfg
		cfg.Dir = t.TempDir()
		join := func(link string) (invite string, err error) {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			cfg.DeviceLink = link
			c, err := client.Join(ctx, cfg, client.JoinOptions{OnInvite: func(s string, _ ident.DeviceID) { invite = s }})
			if err == nil {
				must(t, c.Close())
			}
			return invite, err
		}
		invite, _ := join(link)
		_, err = mallory.LinkDevice(patient(t), invite)
		must(t, err)
		if _, err := join(""); err == nil {
			t.Fatal("the device joined the account of an earlier link's author")
		}
		if _, err := join(link); err != nil {
			t.Errorf("with the link again: got %v, want to join", err)
		}
	})
}
