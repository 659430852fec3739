package devices

import (
	"context"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/histories"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A link holds the steps that remain for a device that this one links. It is stored before the generation is sent.
type link struct {
	Device  ident.DeviceID  `json:"device"`
	At      unixms.Time     `json:"at"`
	History histories.Terms `json:"history"`
	Invite  string          `json:"invite"` // the invitation to answer; "": there is none, or it is answered

	Adopted     bool `json:"adopted"`
	Provisioned bool `json:"provisioned"`
}

func storedLinks(tx *store.Tx) (all []link) {
	for _, device := range metaLink.Suffixes(tx) {
		if l, ok := metaLink.For(device).Lookup(tx); ok {
			all = append(all, l)
		}
	}
	return all
}

// changeLink applies f to the link of a device, if there is one, and drops it once nothing is owed.
func (c *Manager) changeLink(d ident.DeviceID, f func(*link)) error {
	return c.core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error { // repeating a step is harmless
		key := metaLink.For(d.String())
		l, ok := key.Lookup(tx)
		if !ok {
			return tx.Err()
		}
		f(&l)
		if l.Provisioned && l.Invite == "" {
			key.Drop(tx)
		} else {
			key.Set(tx, l)
		}
		return tx.Err()
	})
}

// lockLinks keeps FinishChange from the links while a command works on one.
func (c *Manager) lockLinks(ctx context.Context) (unlock func(), err error) {
	select {
	case c.linking <- struct{}{}:
		return func() { <-c.linking }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// prepareLink stores the link and the history limit of a new device, unless an earlier call has linked it. It also stores the
// local changes to the documents, which that device loads from the mailbox.
func (c *Manager) prepareLink(ctx context.Context, d ident.DeviceID, invite string) error {
	if !c.inAccount(d) {
		err := c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
			l := link{Device: d, At: unixms.Of(fx.Now), History: c.histories.Terms(), Invite: invite}
			metaLink.For(d.String()).Set(tx, l)
			return c.histories.RecordLimit(tx, fx, d, l.History)
		})
		if err != nil {
			return err
		}
	}
	return c.docs.Flush(ctx)
}

// noteLinks marks the links that a generation of this device's making has carried out. It drops those that another device
// has, and those whose requests have expired.
func (c *Manager) noteLinks(tx *store.Tx, a *account.Adoption) {
	for _, l := range storedLinks(tx) {
		key := metaLink.For(l.Device.String())
		added := slices.ContainsFunc(a.Added, func(d account.Device) bool { return d.ID == l.Device })
		expired := !l.Adopted && c.core.NowMS().Sub(l.At) > c.core.Keep()
		switch {
		case added && a.By == c.core.Keys.Device():
			l.Adopted = true
			key.Set(tx, l)
		case added, expired, slices.Contains(a.Removed, l.Device):
			key.Drop(tx)
		}
	}
}

// provision lists a newly linked device, and sends it the group keys, the journal and the history, unless that is done.
func (c *Manager) provision(ctx context.Context, d ident.DeviceID) error {
	l := core.Load(c.core, metaLink.For(d.String()).Get)
	if !l.Adopted || l.Provisioned {
		return nil
	}
	if err := c.PublishDevices(ctx); err != nil { // it is repeated until the cluster has the list
		c.core.Log.Warn("new device not listed yet", "error", err)
	}
	if err := errors.Join(c.groups.HandOver(d), c.core.Update(c.core.ShareJournal)); err != nil {
		return err
	}
	err := c.histories.HandOver(d, l.History)
	if errors.Is(err, fault.Limited) || errors.Is(err, fault.NotFound) { // another attempt would fail too
		c.core.Log.Error("history not sent", "device", d.String(), "error", err)
	} else if err != nil {
		return err
	}
	return c.changeLink(d, func(l *link) { l.Provisioned = true })
}

// tryProvision is provision for the command that links the device, which has succeeded either way.
func (c *Manager) tryProvision(ctx context.Context, d ident.DeviceID) {
	if err := c.provision(ctx, d); err != nil {
		c.core.Log.Error("new device not provisioned yet", "error", err)
	}
}

// finishLinks provisions and answers the devices whose links were interrupted.
func (c *Manager) finishLinks(ctx context.Context) (failed error) {
	unlock, err := c.lockLinks(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	for _, l := range core.Load(c.core, storedLinks) {
		if l.Adopted {
			failed = errors.Join(failed, c.provision(ctx, l.Device), c.answerLate(ctx, l))
			c.flushAfterLink(ctx)
		}
	}
	return failed
}

// answerLate answers the invitation of a link, if its device still waits. One whose offer has expired stores it again when it
// runs, and shows the invitation for the user to repeat the link.
func (c *Manager) answerLate(ctx context.Context, l link) error {
	if l.Invite == "" {
		return nil
	}
	var offer *account.Offer
	i, err := account.ParseInvite(l.Invite)
	if err == nil {
		offer, err = c.readOffer(ctx, i)
	}
	if err == nil && offer.Device == l.Device {
		err = c.answer(ctx, i, offer)
	}
	final := []fault.Kind{fault.Invalid, fault.NotFound, fault.Exists, fault.Denied, fault.Corrupt}
	if err != nil && !slices.Contains(final, fault.KindOf(err)) {
		return err
	}
	return c.noteAnswered(l.Device)
}

func (c *Manager) noteAnswered(d ident.DeviceID) error {
	return c.changeLink(d, func(l *link) { l.Invite = "" })
}
