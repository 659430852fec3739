package model

import (
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/devicesync/phrase"
	keys "github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A steward's removal is a fault that cuts off an account's devices. Nothing may be lost once it is undone.

// closeCluster makes the cluster require invitations, and the device's account its steward.
func closeCluster(ctx context.Context, m *model, c *call) error {
	if err := m.world.SetLimit(ctx, "invite-only", 1); err != nil {
		return err
	}
	for !c.device.InviteOnly() && ctx.Err() == nil {
		time.Sleep(time.Second)
	}
	u, err := m.userOf(ctx, c.device)
	if err != nil {
		return err
	}
	return m.world.ChangeRoster(ctx, admission.AppointUser(u, true, unixms.Of(time.Now())))
}

// userOf returns the entry of a device's account in the roster.
func (m *model) userOf(ctx context.Context, d *device) (admission.User, error) {
	entropy, err := phrase.Decode(d.account.phrase)
	if err != nil {
		return admission.User{}, err
	}
	key := keys.NewRoot(entropy).AdmissionKey(m.world.ClusterFile().ID).Public()
	r, err := m.world.Roster(ctx)
	if err != nil {
		return admission.User{}, err
	}
	at := slices.IndexFunc(r.Users, func(u admission.User) bool { return u.Key == key })
	if at < 0 {
		return admission.User{}, errMissing
	}
	return r.Users[at], nil
}

// orderAbout gives an order of the call's device about the account of its other device.
func (m *model) orderAbout(ctx context.Context, c *call, give func(context.Context, client.ClusterUser) (client.ClusterUser, error)) error {
	listed, err := m.userOf(ctx, c.other)
	if err != nil {
		return err
	}
	users, err := c.device.Steward().Users(ctx)
	if err != nil {
		return err
	}
	_, err = give(ctx, users[slices.IndexFunc(users, func(u client.ClusterUser) bool { return u.ID == listed.Key.ID() })])
	return err
}

func suspendUser(ctx context.Context, m *model, c *call) error {
	if err := m.orderAbout(ctx, c, c.device.Steward().Revoke); err != nil {
		return err
	}
	r, err := m.world.Roster(ctx)
	if err != nil {
		return err
	}
	// If the steward has not undone it by the time that a device should be back, the admin does.
	reversal := admission.Change{Verb: admission.Reverse, Subject: r.Orders[len(r.Orders)-1].Key}
	for _, d := range c.other.account.current() {
		earlier := d.heal
		d.heal = func() {
			m.must("reverse the order", m.world.ChangeRoster(m.t.Context(), reversal))
			if earlier != nil {
				earlier()
			}
		}
	}
	return nil
}

func readmitUser(ctx context.Context, m *model, c *call) error {
	if err := m.orderAbout(ctx, c, c.device.Steward().Readmit); err != nil {
		return err
	}
	for _, d := range c.other.account.current() {
		d.heal = nil // scripts do not also cut these devices off
		m.reconnect(d)
	}
	return nil
}
