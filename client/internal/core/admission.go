package core

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/circuit"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/stall"
)

// Identity is what a client presents to the guards of a cluster that requires invitations.
type Identity = circuit.Identity

// Identity returns the device's admission key. It is zero before the device has one.
func (c *Core) Identity() Identity {
	if id := c.identity.Load(); id != nil {
		return *id
	}
	return Identity{}
}

// SetIdentity sets the key of a device that has not joined its account yet.
func (c *Core) SetIdentity(id Identity) { c.identity.Store(&id) }

// LoadIdentity sets the key of a device that has joined its account.
func (c *Core) LoadIdentity() {
	c.Keys.Read(func(s *account.State) {
		if key := s.AdmissionKey(); !key.IsZero() {
			c.SetIdentity(Identity{Key: key, Spare: s.DeviceKey(), Lasting: true, Returning: true})
		}
	})
}

// InviteOnly reports whether the cluster is known to require invitations.
func (c *Core) InviteOnly() bool {
	d := c.Net.Directory()
	return d != nil && d.Params.InviteOnly()
}

// enrollPatience is how long a roster change waits for the directory to elect a leader.
const enrollPatience = 15 * time.Second

// Enroll sends a signed change of the roster. It needs a running network. Errors: Unavailable; Denied with
// fault.ErrNotAdmitted; Limited, Invalid; ctx's.
func (c *Core) Enroll(ctx context.Context, op string, change []byte) error {
	return c.enrollError(ctx, op, c.enroll(ctx, change))
}

// EnrollAsDevice signs a change for the account, as AsDevice chooses, and sends it. Errors: those of Enroll.
func (c *Core) EnrollAsDevice(ctx context.Context, op string, change admission.Change) error {
	return c.enrollError(ctx, op, c.AsDevice(func(key private.SigningKey) error { return c.enroll(ctx, change.Sign(key)) }))
}

// AsDevice calls request with the account's admission key. If the cluster refuses that key, which removed devices have too,
// it calls it again with the device's own.
func (c *Core) AsDevice(request func(private.SigningKey) error) error {
	var shared, own private.SigningKey
	var mayBeListed bool
	// The roster may list the devices after any change of the data key.
	c.Keys.Read(func(s *account.State) { shared, own, mayBeListed = s.AdmissionKey(), s.DeviceKey(), s.VaultGen() > 1 })
	err := request(shared)
	// Contacts know the device's key, so it is not shown where it cannot help.
	if mayBeListed && errors.Is(err, fault.Denied) && !fault.HasReason(err, reason.NoSteward) {
		// If the cluster does not know the device's key, the first refusal has the reason.
		if second := request(own); !errors.Is(second, fault.Unauthenticated) {
			err = second
		}
	}
	return err
}

func (c *Core) enroll(ctx context.Context, change []byte) error {
	ctx, cancel := stall.WithTimeout(ctx, enrollPatience+2*c.ProxyTime()) // for the directory, and a guard
	defer cancel()
	return c.Net.Enroll(ctx, change)
}

// enrollError converts the result of enroll to that of Enroll.
func (c *Core) enrollError(ctx context.Context, op string, err error) error {
	refusal, ok := errors.AsType[*fault.Error](err)
	switch {
	case err == nil || errors.Is(err, fault.ErrVersion):
		return err
	case ctx.Err() != nil:
		return ctx.Err()
	case !ok || refusal.Kind == fault.Unavailable:
		if why, answers := c.Diagnose(ctx); !answers {
			return why
		}
		return fault.New(fault.Unavailable, op, "too few nodes of cluster %q are up", c.Cluster.Name)
	case refusal.Kind == fault.Denied || refusal.Kind == fault.Unauthenticated:
		return fault.NotAdmitted(fault.Denied, op, "%s", refusal.Detail).WithReason(refusal.Reason)
	}
	return fault.New(refusal.Kind, op, "%s", refusal.Detail).WithReason(refusal.Reason)
}
