package devices

import (
	"context"
	"crypto/rand"
	"errors"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/profile"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/text/naming"
	"github.com/starling-swarm/starling/internal/unixms"
)

// probeTimeout bounds the first circuit when an account is created or restored. If the nodes then take
// slowAnswer to answer a probe, the link is slow, and the circuit is retried with four times the timeout.
const (
	probeTimeout = 8 * time.Second
	slowAnswer   = probeTimeout / 16 // the first request takes some ten round trips
)

// markReady completes an init or restore, after which the profile can be opened.
func (c *Manager) markReady() error {
	c.core.LoadIdentity()
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		var first envelope.Seq
		c.core.Keys.Read(func(s *account.State) { first = s.FirstSeq() })
		core.MetaCursor.Advance(tx, uint64(first))
		profile.MetaStage.Set(tx, []byte(profile.StageReady))
		profile.MetaAccount.Set(tx, c.core.Me[:])
		c.RecordChanges(tx, fx, nil)
		if inbox.MetaOnlineAt.Get(tx) == 0 {
			c.in.MarkOnline(tx, unixms.Of(fx.Now))
		}
		return nil
	})
}

// connected runs f while the network runs, once the cluster has answered, and leaves the client with a fresh
// network for Run.
func (c *Manager) connected(ctx context.Context, f func(context.Context) error) error {
	err := c.running(ctx, func() error {
		if err := c.probe(ctx); err != nil {
			return err
		}
		return f(ctx)
	})
	if err != nil {
		return err
	}
	return c.core.Reconnect()
}

// running runs f while the network runs.
func (c *Manager) running(ctx context.Context, f func() error) error {
	run, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- c.core.Net.Run(run) }()
	err := f()
	stop()
	if nerr := <-ended; err == nil && nerr != nil && ctx.Err() == nil && !errors.Is(nerr, context.Canceled) {
		err = nerr
	}
	c.core.Link.Reset()
	return err
}

// probe checks that the cluster answers, and synchronizes the clock.
func (c *Manager) probe(ctx context.Context) error {
	var why error
	for _, within := range []time.Duration{probeTimeout, 4 * probeTimeout} {
		limited, stop := stall.WithTimeout(ctx, within+2*c.core.ProxyTime()) // for the directory, and a guard
		err := c.core.Reach(limited)
		stop()
		if errors.Is(err, fault.ErrNotAdmitted) {
			if id := c.core.Identity(); !id.Lasting && !id.Returning {
				return nil // a device that is being linked waits for its sponsor
			}
			return fault.Wrap(fault.Denied, "", err)
		}
		if !errors.Is(err, fault.Unavailable) && !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
		c.core.Log.Debug("the cluster does not answer", "error", err)
		began, answers := time.Now(), false
		if why, answers = c.core.Diagnose(ctx); !answers || time.Since(began) < slowAnswer {
			break
		}
	}
	switch {
	case errors.Is(ctx.Err(), context.Canceled):
		return ctx.Err()
	case ctx.Err() != nil:
		return fault.New(fault.Unavailable, "connect", "cluster %q has not answered in time",
			c.core.Cluster.Name)
	}
	return why
}

// submitPending stores the state's pending genesis or recover, and adopts its generation.
func (c *Manager) submitPending(ctx context.Context) error {
	var p *account.Pending
	c.core.Keys.Read(func(s *account.State) { p, _ = s.Pending() })
	if p == nil {
		return fault.New(fault.Internal, "store generation", "none is pending")
	}
	return c.storeChange(ctx, p.Change, p.Signer)
}

// Label validates a device label, or returns the host name for an empty one. Errors: Invalid.
func Label(label string) (string, error) {
	if label != "" {
		return checkLabel("name device", label)
	}
	host, _ := os.Hostname()
	if label, err := checkLabel("name device", host); err == nil {
		return label, nil
	}
	return "device", nil
}

// checkLabel validates and normalizes a device label.
func checkLabel(op, label string) (string, error) {
	label, err := naming.Check(op, label)
	if err == nil && len(label) > account.MaxLabel {
		err = fault.New(fault.Invalid, op, "label of %d bytes, want at most %d", len(label), account.MaxLabel)
	}
	return label, err
}

// Create makes the account of root with this device as its first, and publishes it. It continues an interrupted call
// with the same root. invitation may be nil. check runs once the cluster has admitted the user, and its error prevents the
// account. complete is the last step before the profile can be opened.
func (c *Manager) Create(ctx context.Context, root *account.Root, name string, invitation *admission.Link,
	check func(context.Context) error, complete func() error) error {
	key := root.AdmissionKey(c.core.Cluster.ID)
	c.core.SetIdentity(core.Identity{Key: key, Lasting: true})
	if invitation.Admits() {
		if err := c.enroll(ctx, "accept invitation", invitation.Redeem(key)); err != nil {
			return err
		}
	}
	if err := c.connected(ctx, func(ctx context.Context) error { return c.create(ctx, root, name, check) }); err != nil {
		return err
	}
	if err := complete(); err != nil {
		return err
	}
	return c.markReady()
}

// enroll sends a change of the roster while the client does not run.
func (c *Manager) enroll(ctx context.Context, op string, change []byte) error {
	if err := c.core.Reconnect(); err != nil {
		return err
	}
	if err := c.running(ctx, func() error { return c.core.Enroll(ctx, op, change) }); err != nil {
		return err
	}
	return c.core.Reconnect()
}

// ReturnInvitation tries for a moment to make the invitation of a new account valid again, and reports whether it is.
// The client must not run.
func (c *Manager) ReturnInvitation() bool {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	leave := admission.Change{Verb: admission.Leave, Cluster: c.core.Cluster.ID}
	err := c.enroll(ctx, "return invitation", leave.Sign(c.core.Identity().Key))
	if err != nil {
		c.core.Log.Debug("invitation not returned", "error", err)
	}
	return err == nil
}

func (c *Manager) create(ctx context.Context, root *account.Root, name string, check func(context.Context) error) error {
	if err := c.beginCreate(root); err != nil {
		return err
	}
	var delta []byte
	if err := c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		if name != "" {
			if err := c.docs.SetName(tx, name, c.core.NowMS()); err != nil {
				return err
			}
		}
		c.core.LowerFloor(tx)
		err := c.docs.RenewAccess(tx, fx)
		delta = c.core.Docs(tx).Delta()
		return err
	}); err != nil {
		return err
	}
	if _, g, _ := c.core.Keys.Summary(); g == 0 { // otherwise an interrupted call has published the account
		if err := check(ctx); err != nil {
			return err
		}
		if err := c.submitGenesis(ctx, delta); err != nil {
			return err
		}
	}
	return c.publishKeeper(ctx, root)
}

// beginCreate generates the device's keys and the account's first generation, or loads those of an earlier call.
func (c *Manager) beginCreate(root *account.Root) error {
	if err := c.core.Resume(); !errors.Is(err, fault.NotFound) {
		return profile.DamageOf("secrets", err)
	}
	state, err := account.Create(rand.Reader, root, c.core.Cluster.ID, c.core.Label, c.core.Net.Now(), nil)
	if err != nil {
		return err
	}
	return c.core.SetKeys(state)
}

// submitGenesis is submitPending for a new account. It also stores the first delta of the documents and the remaining
// day records, so that the phrase restores the name and others can write even if this device never runs. That overlaps
// with the confirmation of the genesis. A failure only postpones them to the first Run.
func (c *Manager) submitGenesis(ctx context.Context, delta []byte) (err error) {
	var first *envelope.Request
	var records []*envelope.Request
	var signer account.Signer
	days := account.RecordsAhead(c.core.KeepDays())
	c.core.Keys.Read(func(s *account.State) {
		if first, signer, err = s.PendingDelta(rand.Reader, delta); err == nil {
			records, err = s.PendingRecords(rand.Reader, days)
		}
	})
	if err != nil {
		return err
	}
	var storing errgroup.Group
	begun := false
	err = c.submitPending(core.WithAcknowledgements(ctx, func(by ident.NodeID) {
		begun = true
		for i, request := range append([]*envelope.Request{first}, records...) {
			storing.Go(func() error {
				// Together they exceed a new circuit's window, so half take the circuit that confirms the genesis.
				if i%2 == 1 {
					if _, _, err := c.core.Ask(ctx, request, signer, by); err == nil {
						return nil
					}
				}
				_, _, err := c.core.Request(ctx, core.PurposeInbox, request, signer)
				return err
			})
		}
	}))
	failed := storing.Wait()
	if failed != nil {
		c.core.Log.Debug("first delta or day records not stored", "error", failed)
	}
	if err != nil || failed != nil || !begun {
		return err
	}
	return c.core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
		c.notePublished(tx, days)
		return tx.Err()
	})
}
