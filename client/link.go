package client

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/devices"
	"github.com/starling-swarm/starling/devicesync/phrase"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
)

// RestoreOptions configures Restore.
type RestoreOptions struct {
	Name   string // the account's name, if its documents have none
	NoWait bool   // recover at once without another device; contacts are alerted
	// OnPending is called once the link request is stored, with the code that the user must enter on another
	// device. It is not called for a recovery.
	OnPending func(code string, device ident.DeviceID)
}

// Restore adds this device to the account of a recovery phrase. It asks the account's devices and waits until
// one approves or ctx ends. With NoWait it recovers the account instead, with this device as its only one. An
// interrupted call is resumed by the next. A profile with [Account.KeysLost] needs NoWait, and keeps its history and
// the devices that it knows.
//
// Errors: Invalid (a mistyped phrase; the chain holds *phrase.WordError or a sibling), NotFound (the cluster
// has no such account), Stale (no device can be asked: use NoWait), Exists (the directory holds a profile),
// Unavailable.
func Restore(ctx context.Context, cfg Config, words string,
	o RestoreOptions) (c *Client, recovered bool, err error) {
	entropy, err := phrase.Decode(words)
	if err != nil {
		return nil, false, err
	}
	defer entropy.Wipe()
	root := account.NewRoot(entropy)
	defer root.Wipe()
	invitation, err := cfg.invitation(ctx)
	if err != nil {
		return nil, false, err
	}
	p, err := devices.ProfileForRestore(cfg.Dir, cfg.Password, root.ID())
	if err != nil {
		return nil, false, err
	}
	c, err = makeNewDevice(cfg, p, root.ID())
	if err == nil {
		recovered, err = c.devices.Restore(ctx, root, devices.RestoreOptions(o), invitation)
	}
	if err != nil {
		// With keys, a stored link request can still be granted, so keep the profile. Without, nothing
		// started.
		if c == nil || c.core.Keys == nil {
			return nil, false, errors.Join(err, devices.Abandon(p))
		}
		return nil, false, errors.Join(err, p.Close())
	}
	return c, recovered, nil
}

// JoinOptions configures Join.
type JoinOptions struct {
	// OnInvite is called with the invitation once another device can accept it. It is not called if an
	// earlier call already received an answer.
	OnInvite func(invite string, device ident.DeviceID)
}

// Join adds this device to an account without the recovery phrase. It creates an invitation for
// [Client.LinkDevice] on another device, and waits for the answer until ctx ends. A later call continues with
// the same invitation. A profile that was revoked or copied joins as a new device and keeps its history.
//
// With Config.DeviceLink, the device joins the account of whoever made the link, so ask the user first. Only a
// later call with the same link continues that invitation. Cancelling ctx removes a new profile.
//
// Errors: Exists (the directory holds a working account), Denied (another account than the profile's
// answered), Unavailable.
func Join(ctx context.Context, cfg Config, o JoinOptions) (*Client, error) {
	options := devices.JoinOptions{OnInvite: o.OnInvite}
	if cfg.DeviceLink != "" {
		var err error
		if options.Pairing, err = account.ParsePairing(cfg.DeviceLink); err != nil {
			return nil, err
		}
	}
	p, old, err := devices.ProfileForJoin(cfg.Dir, cfg.Password)
	if err != nil {
		return nil, err
	}
	shown := false
	c, err := makeNewDevice(cfg, p, ident.AccountID{})
	if err == nil {
		shown, err = c.devices.Join(ctx, old, options)
	}
	switch {
	case err == nil:
		return c, nil
	case old == nil && (!shown || cfg.DeviceLink != "" && errors.Is(ctx.Err(), context.Canceled)):
		return nil, errors.Join(err, devices.Abandon(p))
	}
	return nil, errors.Join(err, p.Close())
}

// LinkDevice accepts a new device's invitation: it starts a generation that includes the device and stores an
// encrypted answer for it. After a failure, calling it again resumes. It needs Run.
//
// Errors: Invalid (malformed invitation), Denied (another cluster's invitation, a forged offer, or this
// device was revoked), NotFound (the invitation has expired or was used), Exists (another device answered
// it), Unavailable.
func (c *Client) LinkDevice(ctx context.Context, invite string) (Device, error) {
	id, err := c.devices.Link(ctx, invite)
	if err != nil {
		return Device{}, err
	}
	return c.deviceNow(id), nil
}

// deviceNow returns the current local state of one of the account's devices.
func (c *Client) deviceNow(id ident.DeviceID) Device {
	var d account.Device
	c.core.Keys.Read(func(s *account.State) { d, _ = core.FindDevice(s, id) })
	return Device{ID: id, Label: naming.Clean(d.Label), This: id == c.core.Keys.Device(),
		AddedAt:  d.AddedAt.Time(),
		LastSeen: time.Unix(int64(d.LastSeen)*86_400, 0), Status: "active"}
}
