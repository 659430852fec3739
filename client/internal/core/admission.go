package core

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/circuit"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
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
			c.SetIdentity(Identity{Key: key, Lasting: true, Returning: true})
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
	limited, cancel := context.WithTimeout(ctx, enrollPatience)
	defer cancel()
	err := c.Net.Enroll(limited, change)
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
		return fault.NotAdmitted(fault.Denied, op, "%s", refusal.Detail)
	}
	return fault.New(refusal.Kind, op, "%s", refusal.Detail)
}
