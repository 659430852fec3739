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
	"github.com/starling-swarm/starling/internal/naming"
)

// RestoreOptions say how Restore behaves.
type RestoreOptions struct {
	Name   string // the account's name, if the account's own documents do not say
	NoWait bool   // do not ask a live device: recover at once, visibly to every contact
	// OnPending is called once the request lies in the account's inbox, with the code that a live device must
	// be told. It is not called when the account is recovered.
	OnPending func(code string, device ident.DeviceID)
}

// Restore brings the account of a phrase to this device. It asks the account's live devices and waits until
// one approves, or ctx ends; with NoWait it recovers the account instead, with this device alone. It resumes
// what an earlier call left pending: keys and request are on disk before anything is sent.
//
// Errors: Invalid (a mistyped phrase, see package phrase; *phrase.WordError and the like are in the chain),
// NotFound (the cluster has no such account), Stale (no day key of the account is valid, so no device can be
// asked: NoWait is left), Exists (the directory holds a profile), Unavailable.
func Restore(ctx context.Context, cfg Config, words string,
	o RestoreOptions) (c *Client, recovered bool, err error) {
	entropy, err := phrase.Decode(words)
	if err != nil {
		return nil, false, err
	}
	defer entropy.Wipe()
	root := account.NewRoot(entropy)
	defer root.Wipe()
	p, err := devices.ProfileForRestore(cfg.Dir, cfg.Password, root.ID())
	if err != nil {
		return nil, false, err
	}
	c, err = makeClient(cfg, p, root.ID(), nil)
	if err == nil {
		recovered, err = c.devices.Restore(ctx, root, devices.RestoreOptions(o))
	}
	if err != nil {
		// A request that lies in the inbox can still be granted: what it needs stays. Without keys nothing
		// began.
		if c == nil || c.core.Keys == nil {
			return nil, false, errors.Join(err, devices.Abandon(p))
		}
		return nil, false, errors.Join(err, p.Close())
	}
	return c, recovered, nil
}

// JoinOptions say how Join behaves.
type JoinOptions struct {
	// OnInvite is called once the invitation can be read on another device. It is not called if an earlier
	// call got an answer already.
	OnInvite func(invite string, device ident.DeviceID)
}

// Join makes this device one of an account's, without the recovery phrase: it shows an invitation that a live
// device of the account reads (Client.LinkDevice), and waits for the answer in a one-time mailbox until ctx
// ends. A later call goes on with the same invitation. A profile whose device was removed from its account,
// or is in use in another copy, joins it anew, with its history.
//
// Errors: Exists (the directory holds an account that works), Denied (who answered is not the account of this
// profile), Unavailable.
func Join(ctx context.Context, cfg Config, o JoinOptions) (*Client, error) {
	p, old, err := devices.ProfileForJoin(cfg.Dir, cfg.Password)
	if err != nil {
		return nil, err
	}
	shown := false
	c, err := makeClient(cfg, p, ident.AccountID{}, nil)
	if err == nil {
		shown, err = c.devices.Join(ctx, old, devices.JoinOptions(o))
	}
	switch {
	case err == nil:
		return c, nil
	case old == nil && !shown:
		return nil, errors.Join(err, devices.Abandon(p))
	}
	return nil, errors.Join(err, p.Close())
}

// LinkDevice reads an invitation that a new device shows and lets it into the account: one atomic batch makes
// a generation with it, then the sealed answer is stored where the new device waits. Doing it again after a
// failure goes on where it was. It needs Run.
//
// Errors: Invalid (no invitation, or a mistyped one), Denied (it is of another cluster; or what lies in its
// mailbox is not the device that showed it; or this device was revoked), NotFound (nothing lies there: too
// old, or used), Exists (somebody else has answered it), Unavailable.
func (c *Client) LinkDevice(ctx context.Context, invite string) (Device, error) {
	id, err := c.devices.Link(ctx, invite)
	if err != nil {
		return Device{}, err
	}
	return c.deviceNow(id), nil
}

// deviceNow is a device of the account as this one knows it now.
func (c *Client) deviceNow(id ident.DeviceID) Device {
	var d account.Device
	c.core.Keys.Read(func(s *account.State) { d, _ = core.FindDevice(s, id) })
	return Device{ID: id, Label: naming.Clean(d.Label), This: id == c.core.Keys.Device(),
		AddedAt:  d.AddedAt.Time(),
		LastSeen: time.Unix(int64(d.LastSeen)*86_400, 0), Status: "active"}
}
