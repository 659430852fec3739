package devices

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/onetime"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/retry"
)

// readOffer reads the offer of an invitation.
func (c *Manager) readOffer(ctx context.Context, i account.Invite) (*account.Offer, error) {
	box := boxOf(i)
	blob, err := onetime.Read(ctx, c.core, box.Purpose, box.Mailbox, account.OfferKey)
	if errors.Is(err, fault.NotFound) {
		return nil, fault.New(fault.NotFound, "link device",
			"no device is waiting with this invitation: it was used, or the new device never connected").
			Because(reason.NoWaitingDevice)
	}
	if err != nil {
		return nil, err
	}
	return i.OpenOffer(blob)
}

// sponsoredWithin is how long a new device may take to notice that it was admitted.
const sponsoredWithin = 10 * time.Second

// admitGuest admits a new device to a cluster that requires invitations.
func (c *Manager) admitGuest(ctx context.Context, i account.Invite) error {
	change := admission.Change{Verb: admission.Sponsor, Cluster: c.core.Cluster.ID,
		Subject: i.GuestKey().Public(), Time: c.core.NowMS().Add(admission.GuestLife)}
	return c.core.EnrollAsDevice(ctx, "link device", change)
}

// sponsor admits a new device and waits for its offer.
func (c *Manager) sponsor(ctx context.Context, i account.Invite) (*account.Offer, error) {
	if err := c.admitGuest(ctx, i); err != nil {
		return nil, err
	}
	for began := time.Now(); ; {
		_ = retry.Sleep(ctx, 250*time.Millisecond)
		offer, err := c.readOffer(ctx, i)
		if !errors.Is(err, fault.NotFound) || time.Since(began) > sponsoredWithin {
			return offer, err
		}
	}
}

// answer stores the encrypted answer. It is saved locally first, so that a retry after a crash sends the same
// bytes.
func (c *Manager) answer(ctx context.Context, i account.Invite, o *account.Offer) error {
	blob, err := c.sealAnswer(i, o)
	if err != nil {
		return err
	}
	err = boxOf(i).PutFirst(ctx, c.core, account.AnswerKey, blob)
	if errors.Is(err, fault.Stale) {
		return fault.New(fault.Exists, "link device",
			"the invitation has already been answered: if the new device does not show your account, "+
				"revoke %s", o.Device).Because(reason.CodeUsed)
	}
	if errors.Is(err, fault.NotFound) {
		return nil // the new device has emptied the mailbox: it has the answer
	}
	return err
}

// sealAnswer seals the answer to an invitation, once.
func (c *Manager) sealAnswer(i account.Invite, o *account.Offer) (blob []byte, err error) {
	mailbox := i.Rendezvous().Mailbox
	err = c.core.Update(func(tx *store.Tx, _ *core.Effects) (err error) {
		if kept, ok := bytes.CutPrefix(metaLinkAnswer.Get(tx), append(mailbox[:], o.Device[:]...)); ok {
			blob = kept
			return nil
		}
		c.core.Keys.Read(func(s *account.State) { blob, err = i.SealAnswer(rand.Reader, o, s) })
		if err != nil {
			return err
		}
		metaLinkAnswer.Set(tx, slices.Concat(mailbox[:], o.Device[:], blob))
		return tx.Err()
	})
	return blob, err
}

// answered returns the device that this one has already linked with an invitation.
func (c *Manager) answered(i account.Invite) (d ident.DeviceID, ok bool) {
	mailbox := i.Rendezvous().Mailbox
	c.core.View(func(tx *store.Tx) error {
		var rest []byte
		if rest, ok = bytes.CutPrefix(metaLinkAnswer.Get(tx), mailbox[:]); ok && len(rest) >= len(d) {
			copy(d[:], rest)
		}
		return nil
	})
	return d, ok
}

// Link implements client.Client.LinkDevice.
func (c *Manager) Link(ctx context.Context, invite string) (id ident.DeviceID, err error) {
	i, err := account.ParseInvite(invite)
	if err != nil {
		return id, err
	}
	if !i.For(c.core.Cluster.ID) {
		return id, fault.New(fault.Denied, "link device",
			"the new device is in another cluster than %q (%s)", c.core.Cluster.Name,
			c.core.Cluster.ID.String()[:8]).Because(reason.OtherCluster)
	}
	var offer *account.Offer
	g, first := errgroup.WithContext(ctx)
	g.Go(func() error { return c.Hooks.SyncAll(first) })
	g.Go(func() error {
		if err := c.core.WaitOnline(first); err != nil {
			return err
		}
		return c.core.EnsureExclusive(first)
	})
	g.Go(func() error {
		offer, err = c.readOffer(first, i)
		return nil // what it means is decided below
	})
	if err := g.Wait(); err != nil {
		return id, err
	}
	if _, ok := c.answered(i); !ok && errors.Is(err, fault.NotFound) && c.core.InviteOnly() {
		offer, err = c.sponsor(ctx, i)
	}
	if d, ok := c.answered(i); ok && errors.Is(err, fault.NotFound) {
		return d, nil // and the new device has emptied the mailbox since
	}
	if err != nil {
		return id, err
	}
	unlock, err := c.lockLinks(ctx)
	if err != nil {
		return id, err
	}
	defer unlock()
	if err := c.prepareLink(ctx, offer.Device, i.String()); err != nil {
		return id, err
	}
	in := func(s *account.State) bool {
		_, ok := core.FindDevice(s, offer.Device)
		return ok
	}
	// The new device waits for small requests, which would queue behind the generation's day records.
	resume := c.deferDayKeys()
	defer resume()
	if err := c.Rotate(ctx, account.Rotation{Invite: []*account.Offer{offer}}, in); err != nil {
		return id, err
	}
	c.tryProvision(ctx, offer.Device)
	if err := c.answer(core.Fenced(ctx), i, offer); err != nil {
		return id, err
	}
	if err := c.noteAnswered(offer.Device); err != nil {
		return id, err
	}
	c.flushAfterLink(ctx)
	return offer.Device, nil
}
