package service

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

// declining is a user who answers no.
type declining struct{ Unattended }

var errDeclined = errors.New("declined")

func (declining) Permit(string) error { return errDeclined }

func TestDeviceChangeAfterARestoreNeedsAgreement(t *testing.T) {
	withUsers(t, func(t *testing.T, w *swarmtest.World, alice, _, _ user) {
		cfg := client.Config{Dir: t.TempDir(), Cluster: w.ClusterFile(), Dial: w.Dialer("tablet"), Label: "tablet"}
		tablet, err := client.Join(t.Context(), cfg, client.JoinOptions{OnInvite: func(invite string, _ client.DeviceID) {
			go alice.try(nil, "device.link", `{"invitation": %q}`, invite) //nolint:errcheck // Join fails too
		}})
		if err != nil {
			t.Fatal(err)
		}
		defer tablet.Close()
		time.Sleep(time.Minute)
		backup, err := w.SaveBackup(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		w.Restore(t, backup, w.NodeHost(0))
		time.Sleep(time.Minute)

		var warning string
		alice.ui = declining{Unattended{OnWarn: func(text string) { warning = text }}}
		rename := sessionapi.DeviceRenameRequest{Device: "tablet", Label: "slate"}
		if _, err := alice.RenameDevice(t.Context(), rename); !errors.Is(err, errDeclined) ||
			!strings.Contains(warning, "online since: tablet") {
			t.Errorf("rename while the tablet is off: got %v and the warning %q, want a question", err, warning)
		}

		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		if err := tablet.Run(ctx); err != nil {
			t.Fatal(err)
		}
		if _, err := alice.RenameDevice(t.Context(), rename); err != nil {
			t.Errorf("rename after the tablet was online: %v", err)
		}
	})
}

func TestInterruptedRecoveryIsFinishedByRepeatingIt(t *testing.T) {
	withUsers(t, func(t *testing.T, w *swarmtest.World, alice, _, _ user) {
		cfg := client.Config{Dir: t.TempDir(), Cluster: w.ClusterFile(), Dial: w.Dialer("tablet"), Label: "tablet"}
		thief, err := client.Join(t.Context(), cfg, client.JoinOptions{OnInvite: func(invite string, _ client.DeviceID) {
			go alice.try(nil, "device.link", `{"invitation": %q}`, invite) //nolint:errcheck // Join fails too
		}})
		if err != nil {
			t.Fatal(err)
		}
		defer thief.Close()
		running, stop := context.WithTimeout(t.Context(), 10*time.Second)
		defer stop()
		c := alice.sess.Client
		revoked := make(chan error, 1)
		go func() { revoked <- thief.Device(c.Account().Device).Revoke(running) }()
		if err := errors.Join(thief.Run(running), <-revoked); err != nil || !c.Account().Revoked {
			t.Fatalf("revoke Alice's first device: %v", err)
		}

		w.Net.Shape(memnet.Quality{Delay: 25 * time.Millisecond}, "alice")
		lost := sessionapi.DeviceRequest{Device: "tablet"}
		first, interrupt := context.WithCancel(t.Context())
		go func() {
			for c.Account().Revoked && first.Err() == nil {
				time.Sleep(10 * time.Millisecond)
			}
			interrupt()
		}()
		if _, err := alice.RevokeLostDevice(first, lost, alice.phrase); err == nil || !c.RecoveryUnfinished() {
			t.Fatalf("got %v, want the recovery interrupted", err)
		}
		if _, err := alice.RevokeLostDevice(t.Context(), lost, alice.phrase); err != nil || c.RecoveryUnfinished() {
			t.Errorf("repeat: got %v, want the recovery finished", err)
		}
	})
}
