package starlingtest

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/lab/rig"
)

// A Device is one device of an account. The package runs and closes its client.
type Device struct {
	// Client is replaced by Stop and by [Cluster.Advance]. Handles and subscriptions of the previous one then stop working.
	*client.Client

	cluster *Cluster
	rigged  *rig.Device
	host    string // its name on the network in memory
	account *account
	record  *record
	resume  func() // ends Client.StayOffline; nil while it runs

	// The numbers of Sync calls that had passed when it was last stopped, and when it was last online for one.
	stoppedAfter, syncedBy int
}

// An account has the facts that are common to its devices.
type account struct {
	id          client.AccountID
	name        string
	phrase      string
	devices     []*Device // including removed ones
	recoveredAt time.Time // zero: never
}

// NewAccount creates an account, and returns its first device, which is running. name is the name of both.
func (c *Cluster) NewAccount(name string) *Device {
	c.t.Helper()
	a := &account{name: name}
	return c.add(a, name, func(ctx context.Context, cfg client.Config) (d *rig.Device, err error) {
		d, a.phrase, err = rig.Create(ctx, cfg, name)
		return d, err
	})
}

// Link adds a device to the account of d, which must be running, and returns it running. It has the account's contacts
// and settings. The messages follow; [Cluster.Sync] waits for them.
func (d *Device) Link(label string) *Device {
	c := d.cluster
	c.t.Helper()
	return c.add(d.account, label, func(ctx context.Context, cfg client.Config) (*rig.Device, error) {
		if !d.rigged.Running() {
			return nil, fmt.Errorf("link %s: %s is off: call Start first", label, d.rigged)
		}
		linked, _, err := d.rigged.Link(ctx, cfg)
		return linked, err
	})
}

// Phrase returns the recovery phrase of the account of d.
func (d *Device) Phrase() string { return d.account.phrase }

// Recover recovers the account of d from its phrase, as after the loss of all devices, and returns the new device running.
// That removes d and its siblings from the account, whether they are on or off. Earlier messages return only from a
// [client.Client.Backup].
func (d *Device) Recover(label string) *Device {
	c := d.cluster
	c.t.Helper()
	recovered := c.add(d.account, label, func(ctx context.Context, cfg client.Config) (*rig.Device, error) {
		return rig.Recover(ctx, cfg, d.account.phrase)
	})
	d.account.recoveredAt = time.Now()
	return recovered
}

// add makes a device of an account with create.
func (c *Cluster) add(a *account, label string, create func(context.Context, client.Config) (*rig.Device, error)) *Device {
	c.t.Helper()
	d := &Device{cluster: c, host: fmt.Sprint("device-", len(c.devices)), account: a, record: newRecord()}
	c.must(c.within(c.cfg.Timeout, func(ctx context.Context) (err error) {
		d.rigged, err = create(ctx, c.deviceConfig(d.host, label))
		return err
	}))
	d.Client = d.rigged.Client
	a.id = d.Account().ID
	a.devices = append(a.devices, d)
	c.devices = append(c.devices, d)
	c.must(d.record.follow(d.Client))
	return d
}

func (c *Cluster) deviceConfig(host, label string) client.Config {
	cfg := client.Config{Dir: filepath.Join(c.dir.Path, host), Cluster: c.file, Label: label}
	if c.cfg.Logger != nil {
		cfg.Logger = c.cfg.Logger.With("device", label)
	}
	if c.network != nil {
		cfg.Dial = c.network.dialer(host)
	}
	return cfg
}

// Stop turns d off at once, without sending anything more. It does nothing if d is off.
//
// The profile stays usable, as in an app without a network: messages and changes, including those of a group, succeed at
// once and are sent after Start. Calls that need the cluster's answer, such as CreateGroup and CreateLink, fail with
// [client.ErrUnavailable] and have no effect.
func (d *Device) Stop() {
	c := d.cluster
	c.t.Helper()
	if !d.rigged.Running() {
		return
	}
	d.stoppedAfter = c.syncs
	c.must(d.reopen())
	d.resume = d.StayOffline()
}

// reopen replaces the client with one that does not run.
func (d *Device) reopen() error {
	d.record.stop()
	if err := d.rigged.Reopen(); err != nil {
		return err
	}
	d.Client = d.rigged.Client
	return d.record.follow(d.Client)
}

// Start turns d on again. It does nothing if d is on, and does not wait for the network.
func (d *Device) Start() {
	c := d.cluster
	c.t.Helper()
	c.must(c.within(c.cfg.Timeout, func(context.Context) error {
		if d.resume != nil {
			d.resume()
			d.resume = nil
		}
		d.rigged.Start()
		return nil
	}))
}

// WaitMessage waits until d has a message with the given text, in any conversation, and returns the oldest such message.
func (d *Device) WaitMessage(text string) client.Message {
	c := d.cluster
	c.t.Helper()
	var found client.Message
	c.must(c.within(c.cfg.Timeout, func(ctx context.Context) (err error) {
		found, err = d.waitMessage(ctx, text)
		if err != nil && ctx.Err() != nil {
			return fmt.Errorf("%s has no message %q after %v", d.rigged, text, c.cfg.Timeout)
		}
		return err
	}))
	return found
}

func (d *Device) waitMessage(ctx context.Context, text string) (client.Message, error) {
	events := d.Events()
	defer events.Close()
	for {
		all, err := d.Messages(ctx, client.Filter{})
		if err != nil {
			return client.Message{}, err
		}
		if i := slices.IndexFunc(all, func(m client.Message) bool { return m.Text == text }); i >= 0 {
			return all[i], nil
		}
		if _, err := events.Next(ctx); err != nil && !errors.Is(err, fault.Limited) { // events were dropped
			return client.Message{}, err
		}
	}
}
