package wan

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/hostile"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// These tests run commands as sessionctl does, from opening the profile to closing it.

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func profileOn(t *testing.T, w *swarmtest.World, name string) *User {
	return &User{Name: name, Config: client.Config{Dir: t.TempDir(), Cluster: w.ClusterFile(), Label: name, Dial: w.Dialer(name)}}
}

func accountOn(t *testing.T, w *swarmtest.World, name string) *User {
	u := profileOn(t, w, name)
	c, _, err := client.Create(t.Context(), u.Config, name)
	must(t, err)
	u.ID = c.Account().ID
	must(t, c.Close())
	return u
}

func (u *User) mustRun(t *testing.T, op func(*service.Service) error) {
	t.Helper()
	_, err := u.Command(t.Context(), op)
	must(t, err)
}

// keys returns the generation in a closed profile, and the age in days of its oldest day key.
func (u *User) keys(t *testing.T) (generation, oldest int) {
	s, err := hostile.StealKeys(u.Config.Dir)
	must(t, err)
	for _, key := range s.Retained() {
		oldest = max(oldest, int(account.Day(time.Now()))-int(key.Day))
	}
	return int(s.G()), oldest
}

func nextDay(t *testing.T, w *swarmtest.World) {
	w.Off(t, 24*time.Hour)
	time.Sleep(time.Minute)
}

func TestCommandsEraseAndChangeKeys(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1}, func(t *testing.T, w *swarmtest.World) {
		ctx := t.Context()
		w.Net.Shape(memnet.Quality{Delay: *delay})
		sender, reader, lister := accountOn(t, w, "sender"), accountOn(t, w, "reader"), accountOn(t, w, "lister")
		for day := 1; day <= 9; day++ {
			nextDay(t, w)
			sender.mustRun(t, sending(ctx, reader))
			reader.mustRun(t, receiving(ctx, 1))
			lister.mustRun(t, listing(ctx))
			for _, u := range []*User{sender, reader, lister} {
				generation, oldest := u.keys(t)
				if oldest > 2 || day == 9 && generation != 2 {
					t.Errorf("day %d, %s: got generation %d and a key that is %d days old", day, u.Name, generation, oldest)
				}
			}
		}
	})
}

// The work that follows a rotation takes longer than the 60 link delays that each command has.
func TestDueWorkGetsOnWithinShortTimeouts(t *testing.T) {
	testenv.Extended(t)
	const delay, limit = 50 * time.Millisecond, 3 * time.Second
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 5}, func(t *testing.T, w *swarmtest.World) {
		ctx := t.Context()
		w.Net.Shape(memnet.Quality{Delay: delay})
		alice := accountOn(t, w, "alice")
		for day := 1; day <= 13; day++ {
			nextDay(t, w)
			c, err := client.Open(alice.Config)
			must(t, err)
			sess, svc := alice.serve(c)
			sess.Timeout = limit
			began := time.Now()
			err = errors.Join(listing(ctx)(svc), svc.Finish(ctx))
			sess.Maintain(ctx)
			sess.Close()
			must(t, err)
			if took := time.Since(began); took > limit+500*time.Millisecond { // each wait has a floor
				t.Errorf("day %d: the command took %v with a timeout of %v", day, took, limit)
			}
			if generation, oldest := alice.keys(t); oldest > 3 || (day >= 9 && generation < 2) {
				t.Errorf("day %d: got generation %d and a key that is %d days old", day, generation, oldest)
			}
		}
		c, err := client.Open(alice.Config)
		must(t, err)
		defer c.Close()
		if status, err := c.SyncStatus(ctx); err != nil || len(status.Failing) > 0 {
			t.Errorf("got failing jobs %+v, %v, want none that is always cut off", status.Failing, err)
		}
	})
}

func TestCommandsReportToTheOtherDevices(t *testing.T) {
	testenv.Extended(t)
	sendDailyBesideAnApp(t, 8)
}

// A device that does not report is removed on day 99.
func TestDeviceThatSendsDailyIsNotRemoved(t *testing.T) {
	testenv.Long(t)
	sendDailyBesideAnApp(t, 110)
}

func sendDailyBesideAnApp(t *testing.T, days int) {
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1}, func(t *testing.T, w *swarmtest.World) {
		ctx := t.Context()
		w.Net.Shape(memnet.Quality{Delay: *delay})
		app, bob, script := accountOn(t, w, "app"), accountOn(t, w, "bob"), profileOn(t, w, "script")
		must(t, app.Start(ctx))
		linked := make(chan error, 1)
		c, err := client.Join(ctx, script.Config, client.JoinOptions{OnInvite: func(code string, _ client.DeviceID) {
			go func() {
				_, err := app.Client.LinkDevice(ctx, code)
				linked <- err
			}()
		}})
		must(t, err)
		must(t, c.Close())
		must(t, <-linked)
		app.Stop()
		for day := 1; day <= days; day++ {
			nextDay(t, w)
			bob.mustRun(t, listing(ctx))
			script.mustRun(t, sending(ctx, bob))
			must(t, app.Start(ctx))
			time.Sleep(time.Minute)
			devices, err := app.Client.Devices(ctx)
			must(t, err)
			app.Stop()
			all := devices.Devices
			for _, d := range all {
				if age := time.Since(d.LastSeen); len(all) != 2 || age > 3*24*time.Hour {
					t.Fatalf("day %d: got %d devices, of which %q was last seen %v ago", day, len(all), d.Label, age)
				}
			}
			if _, oldest := app.keys(t); oldest > 2 { // it keeps what the script has not reported as fetched
				t.Fatalf("day %d: the app has a key that is %d days old", day, oldest)
			}
		}
	})
}

func TestFilesAndScheduledMessagesFollowAReconnection(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1}, func(t *testing.T, w *swarmtest.World) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Hour)
		defer cancel()
		alice, bob := accountOn(t, w, "alice"), accountOn(t, w, "bob")
		for _, u := range []*User{alice, bob} {
			must(t, u.Start(ctx))
			defer u.Stop()
		}
		_, err := alice.Deliver(ctx, bob)
		must(t, err)
		scheduled, err := alice.Client.Schedule(ctx, bob.ID, client.Outgoing{Text: "later"}, time.Now().Add(3*time.Minute))
		must(t, err)
		time.Sleep(30 * time.Second)
		heal := w.Net.Partition("alice")
		time.Sleep(time.Minute)
		text, err := alice.Client.Send(ctx, bob.ID, client.Outgoing{Text: "text"})
		must(t, err)
		file, err := alice.Client.Send(ctx, bob.ID,
			client.Outgoing{Files: []client.File{{Name: "a.bin", Data: bytes.NewReader(make([]byte, 50_000))}}})
		must(t, err)
		time.Sleep(30 * time.Minute)
		heal()
		reconnected, err := bob.Arrived.Await(ctx, text.ID)
		must(t, err)
		for name, id := range map[string]client.MessageID{"file": file.ID, "scheduled message": scheduled.ID} {
			at, err := bob.Arrived.Await(ctx, id)
			must(t, err)
			if late := at.Sub(reconnected); late > 5*time.Second {
				t.Errorf("the %s came %v after the text, want at most 5s", name, late)
			}
		}
		status, err := alice.Client.SyncStatus(ctx)
		must(t, err)
		if len(status.Failing) > 0 {
			t.Errorf("got failing jobs %v after an outage, want none", status.Failing)
		}
	})
}
