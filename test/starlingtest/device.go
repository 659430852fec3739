package starlingtest

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/lab/rig"
)

// A Device is one device of an account. The package runs and closes its client.
type Device struct {
	// Client is replaced by Stop. Handles and subscriptions of the previous one then stop working.
	*client.Client

	cluster *Cluster
	rigged  *rig.Device
}

// NewAccount creates an account, and returns its first device, which is running. name is the name of both.
func (c *Cluster) NewAccount(name string) *Device {
	c.t.Helper()
	var d *rig.Device
	c.must(c.within(c.cfg.Timeout, func(ctx context.Context) (err error) {
		d, _, err = rig.Create(ctx, c.deviceConfig(name), name)
		return err
	}))
	return c.add(d)
}

// Link adds a device to the account of d, which must be running, and returns it running. It has the account's contacts
// and settings. The messages follow; [Cluster.Sync] waits for them.
func (d *Device) Link(label string) *Device {
	c := d.cluster
	c.t.Helper()
	var linked *rig.Device
	c.must(c.within(c.cfg.Timeout, func(ctx context.Context) (err error) {
		if !d.rigged.Running() {
			return fmt.Errorf("link %s: %s is off: call Start first", label, d.rigged)
		}
		linked, _, err = d.rigged.Link(ctx, c.deviceConfig(label))
		return err
	}))
	return c.add(linked)
}

func (c *Cluster) deviceConfig(label string) client.Config {
	cfg := client.Config{Dir: filepath.Join(c.dir.Path, strconv.Itoa(len(c.devices))), Cluster: c.file, Label: label}
	if c.cfg.Logger != nil {
		cfg.Logger = c.cfg.Logger.With("device", label)
	}
	return cfg
}

func (c *Cluster) add(d *rig.Device) *Device {
	c.devices = append(c.devices, d)
	return &Device{Client: d.Client, cluster: c, rigged: d}
}

// Stop turns d off at once, without sending anything more. It does nothing if d is off. The profile stays usable, as in
// an app without a network: changes and messages wait for Start.
func (d *Device) Stop() {
	c := d.cluster
	c.t.Helper()
	if d.rigged.Running() {
		c.must(d.rigged.Reopen())
		d.Client = d.rigged.Client
	}
}

// Start turns d on again. It does nothing if d is on, and does not wait for the network.
func (d *Device) Start() {
	c := d.cluster
	c.t.Helper()
	c.must(c.within(c.cfg.Timeout, func(context.Context) error {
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
