// Package rig runs clients as the devices of simulated users: it creates and links them, turns them off and on, and
// waits until they agree. The scenarios of package scenario and the public package starlingtest are built on it.
package rig

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client"
)

// A Device is a client that can be stopped and started again. It is running, open without a network, or closed. The
// methods that change that state must not be called concurrently with any other.
type Device struct {
	*client.Client               // nil if closed; replaced when the profile is opened again
	Config         client.Config // of the next Open

	cancel context.CancelFunc // nil if not running
	ended  chan error
}

// Run returns a running device for an open client.
func Run(c *client.Client, cfg client.Config) *Device {
	d := &Device{Client: c, Config: cfg}
	d.Start()
	return d
}

// Create creates an account, and returns its first device and its recovery phrase.
func Create(ctx context.Context, cfg client.Config, name string) (*Device, string, error) {
	c, words, err := client.Create(ctx, cfg, name)
	if err != nil {
		return nil, "", fmt.Errorf("create the account of %s: %w", name, err)
	}
	return Run(c, cfg), words, nil
}

// Recover recovers the account of a phrase, and returns its new and only device.
func Recover(ctx context.Context, cfg client.Config, words string) (*Device, error) {
	c, recovered, err := client.Restore(ctx, cfg, words, client.RestoreOptions{NoWait: true})
	if err != nil {
		return nil, fmt.Errorf("recover the account on %s: %w", cfg.Label, err)
	}
	if !recovered {
		return nil, errors.Join(fmt.Errorf("recover the account on %s: it was linked instead", cfg.Label), c.Close())
	}
	return Run(c, cfg), nil
}

// Link adds a device to the account of d, and returns it with the time at which d finished its part.
func (d *Device) Link(ctx context.Context, cfg client.Config) (*Device, time.Time, error) {
	shown := make(chan string, 1)
	var c *client.Client
	var at time.Time
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() (err error) {
		c, err = client.Join(ctx, cfg, client.JoinOptions{OnInvite: func(text string, _ client.DeviceID) { shown <- text }})
		return err
	})
	g.Go(func() error {
		select {
		case text := <-shown:
			_, err := d.LinkDevice(ctx, text)
			at = time.Now()
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	if err := g.Wait(); err != nil {
		if c != nil {
			err = errors.Join(err, c.Close())
		}
		return nil, at, fmt.Errorf("link %s: %w", cfg.Label, err)
	}
	return Run(c, cfg), at, nil
}

// String returns the label that the device was configured with.
func (d *Device) String() string { return d.Config.Label }

// Running reports whether d was started, and not stopped since.
func (d *Device) Running() bool { return d.cancel != nil }

// Start runs an open device, unless it is running. It does not wait for the network.
func (d *Device) Start() {
	if d.Running() {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	c, ended := d.Client, make(chan error, 1)
	d.cancel = cancel
	d.ended = ended
	go func() { ended <- c.Run(ctx) }()
}

// Stop stops and closes d immediately; nothing more is sent or written. It does nothing if d is closed.
func (d *Device) Stop() (err error) {
	if d.Running() {
		d.cancel()
		d.cancel = nil
		if err = <-d.ended; err != nil {
			err = fmt.Errorf("run %s: %w", d, err)
		}
	}
	if d.Client != nil {
		err = errors.Join(err, d.Client.Close())
		d.Client = nil
	}
	return err
}

// Reopen stops d, and opens its profile again without running it.
func (d *Device) Reopen() error {
	if err := d.Stop(); err != nil {
		return err
	}
	c, err := client.Open(d.Config)
	if err != nil {
		return fmt.Errorf("open %s: %w", d, err)
	}
	d.Client = c
	return nil
}
