package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/lab/rig"
	"github.com/starling-swarm/starling/internal/lab/scenario"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

// An old account has more certificates than a message carries, and was made over a year ago. A group of old accounts
// has a generation for each week of that time.
const (
	oldCertificates = account.MaxLinks + 4
	oldWeeks        = 56
)

// An oldAccount is an account whose only device is closed.
type oldAccount struct {
	device *rig.Device
	words  string
}

// A pool holds old accounts for several scenarios.
type pool chan oldAccount

// newPool makes enough accounts for the scenarios, and then lets the time pass for all of them at once.
func newPool(t *testing.T, w *swarmtest.World, scenarios []scenario.Scenario) pool {
	size := 0
	for _, s := range scenarios {
		size += 2 // the account under test, and a friend
		if s.Fixed {
			size++
		}
	}
	p := make(pool, size)
	for range size {
		p <- newOldAccount(t, w)
	}
	if size > 0 {
		w.Off(t, oldWeeks*7*24*time.Hour)
	}
	return p
}

func newOldAccount(t *testing.T, w *swarmtest.World) oldAccount {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	cfg := client.Config{Dir: t.TempDir(), Cluster: w.ClusterFile(), Dial: w.Dialer("devices"), Label: "old"}
	d, words, err := rig.Create(ctx, cfg, "old")
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := d.Stop(); err != nil {
			t.Error(err)
		}
	}()
	for i := 1; i < oldCertificates; i++ { // renaming a device adds a certificate
		if _, err := d.Device(d.Account().Device).Rename(ctx, fmt.Sprint("old-", i)); err != nil {
			t.Fatal(err)
		}
	}
	return oldAccount{d, words}
}

// stranger is the name of the account that writes without being a contact. It stays new, because the scenarios wait
// for its message, and that of an old stranger is shown only once the user opens the request.
const stranger = "carol"

// take is a scenario.Config.Account. It starts the device of an old account, and gives both the requested names.
func (p pool) take(ctx context.Context, cfg client.Config, name string) (*rig.Device, string, error) {
	if name == stranger {
		return rig.Create(ctx, cfg, name)
	}
	var old oldAccount
	select {
	case old = <-p:
	default:
		return nil, "", fmt.Errorf("no old account is left for %s", name)
	}
	if err := os.Rename(old.device.Config.Dir, cfg.Dir); err != nil {
		return nil, "", err
	}
	c, err := client.Open(cfg)
	if err != nil {
		return nil, "", fmt.Errorf("open the old account of %s: %w", name, err)
	}
	d := rig.Run(c, cfg)
	if err := giveNames(ctx, d, name); err != nil {
		return nil, "", errors.Join(fmt.Errorf("name the old account of %s: %w", name, err), d.Stop())
	}
	return d, old.words, nil
}

// giveNames gives a device the label of its configuration, and its account a name.
func giveNames(ctx context.Context, d *rig.Device, name string) error {
	if err := d.WaitOnline(ctx); err != nil {
		return err
	}
	if _, err := d.Device(d.Account().Device).Rename(ctx, d.Config.Label); err != nil {
		return err
	}
	return d.Rename(ctx, name)
}
