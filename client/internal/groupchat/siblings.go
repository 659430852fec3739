package groupchat

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
)

// All devices of an account act as the same member, each with its own state. They share the term in the groups document,
// which a recovery also reads, and the rest of the record in copies. Keys travel in handovers (handover.go).

// Merged updates a group after another device changed the groups document.
func (c *Groups) Merged(tx *store.Tx, fx *core.Effects, id ident.GroupID) {
	if err := c.mergeDocument(tx, fx, id); err != nil {
		c.core.Log.Error("group not synchronized", "error", err)
	}
	c.changed(fx, id)
	c.WakeScheduler()
}

func (c *Groups) mergeDocument(tx *store.Tx, fx *core.Effects, id ident.GroupID) error {
	g, err := c.getOrNew(tx, id)
	if err != nil {
		return err
	}
	c.readTerm(tx, g)
	return c.settle(tx, fx, g)
}

// readTerm adds the facts of the groups document to g's record.
func (c *Groups) readTerm(tx *store.Tx, g *group) {
	encoded, _ := c.core.Docs.Get(devicesync.GroupTerm, string(g.ID[:]))
	epoch := g.record.Term.Epoch
	g.record = membership.Merge(g.record, membership.Record{Term: membership.DecodeTerm(encoded)})
	// A standing has no epoch, so one that comes with a new epoch may be about a lost log.
	if s, ok := c.standing(g.ID); ok && g.record.Term.Epoch == epoch {
		g.record.ReadStanding(s, c.recordedPast(g.ID), c.local(tx, g), c.core.NowMS())
	}
}

func (c *Groups) standing(id ident.GroupID) (devicesync.Standing, bool) {
	b, _ := c.core.Docs.Get(devicesync.GroupStanding, string(id[:]))
	return devicesync.UnpackStanding(b)
}

func (c *Groups) setStanding(id ident.GroupID, s devicesync.Standing) error {
	return c.core.Docs.Set(c.core.NowMS(), devicesync.GroupStanding, string(id[:]), s.Pack())
}

func (c *Groups) recordedPast(id ident.GroupID) ident.GroupGeneration {
	b, _ := c.core.Docs.Get(devicesync.GroupPast, string(id[:]))
	return ident.GroupGeneration(devicesync.AsUint(b))
}

// writeTerm adds g's term to the groups document.
func (c *Groups) writeTerm(tx *store.Tx, g *group) error {
	term, subject, now := g.record.Term, string(g.ID[:]), c.core.NowMS()
	want, ok := term.Standing()
	if !ok {
		return c.core.SaveDocuments(tx)
	}
	err := c.core.Docs.Exceed(devicesync.GroupTerm, subject, term.Encode())
	if _, named := c.core.Docs.Get(devicesync.GroupName, subject); !named && g.Name != "" {
		err = errors.Join(err, c.core.Docs.Set(now, devicesync.GroupName, subject, devicesync.Text(g.Name)))
	}
	if term.Past > c.recordedPast(g.ID) {
		err = errors.Join(err, c.core.Docs.Set(now, devicesync.GroupPast, subject, devicesync.Uint(uint64(term.Past))))
	}
	switch have, _ := c.standing(g.ID); {
	case have.Status == devicesync.GroupDeclined && term.Ended():
	case term.Phase == membership.TermOpen && term.Epoch == 0 && g.state == nil && !g.awaitsWelcome():
		// A sibling of an earlier release that awaits the outcome of its join would discard its keys on reading this.
	default:
		err = errors.Join(err, c.setStanding(g.ID, want))
	}
	return errors.Join(err, c.core.SaveDocuments(tx))
}

// recordName records the group's name at the time of joining, or the name that the user gave it.
func (c *Groups) recordName(id ident.GroupID, name string) error {
	return c.core.Docs.Set(c.core.NowMS(), devicesync.GroupKnown, string(id[:]), devicesync.Text(name))
}

// writeGroup updates the group's name, admins and spare keys in the groups document. A device without keys
// uses them to show the group, to ask for keys, and to recover if there is no admin to ask.
func (c *Groups) writeGroup(g *group) error {
	if err := c.writeSpare(g.ID, g.state.Generation(), g.state.Spare()); err != nil {
		return err
	}
	subject := string(g.ID[:])
	if b, _ := c.core.Docs.Get(devicesync.GroupName, subject); string(b) != g.state.Info().Name {
		if err := c.core.Docs.Set(c.core.NowMS(), devicesync.GroupName, subject,
			devicesync.Text(g.state.Info().Name)); err != nil {
			return err
		}
	}
	var admins []string
	for _, m := range g.state.Members() {
		if m.Role == groups.Admin && m.Account != c.core.Me && len(admins) < devicesync.MaxGroupAdmins {
			admins = append(admins, string(m.Account[:]))
		}
	}
	var known []string
	for _, b := range c.core.Docs.Elements(devicesync.GroupAdmins, subject) {
		known = append(known, string(b))
		if !slices.Contains(admins, string(b)) {
			if err := c.core.Docs.Discard(devicesync.GroupAdmins, subject, b); err != nil {
				return err
			}
		}
	}
	for _, id := range admins {
		if !slices.Contains(known, id) {
			err := c.core.Docs.Add(devicesync.GroupAdmins, subject, []byte(id))
			// Limited: the entry is full of forged devices. Other admins remain.
			if err != nil && !errors.Is(err, fault.Limited) {
				return err
			}
		}
	}
	return nil
}

// recordMessage returns the message ID of the deliveries that carry a group's record.
func recordMessage(id ident.GroupID) ident.MessageID { return noticeID("record", id, 0) }

// shareRecord queues g's record for the account's other devices.
func (c *Groups) shareRecord(tx *store.Tx, g *group) {
	cp := account.GroupCopy{Kind: account.GroupRecord, Group: g.ID, Body: g.record.ForSiblings().Encode()}
	c.queueCopy(tx, cp, recordMessage(g.ID))
}

// sharingDelay returns the time for which an attempt waits until its copy is stored, so that the loss of this device
// cannot leave the account a member without its knowledge. copyStored ends the wait. It is bounded because the account's
// mailbox may be out of reach while the group's is not.
func (c *Groups) sharingDelay(tx *store.Tx, id ident.GroupID) time.Duration {
	if tx.DeliveryPending(c.core.Me.Key(), recordMessage(id)) {
		return requestTimeout
	}
	return 0
}

// ShareRecords queues the records of all groups for devices that are new or may have missed copies.
func (c *Groups) ShareRecords(tx *store.Tx) error {
	for g := range c.stored(tx) {
		if g.record.Undecided() {
			c.shareRecord(tx, g)
		}
		if o := g.view.Offer; g.view.Status == Invited { // earlier releases read no records
			c.addGroupCopy(tx, account.GroupCopy{Kind: account.GroupInvited, Group: g.ID,
				Body: append(devicesync.Uint(uint64(o.At)), o.Secret...)})
		}
	}
	return tx.Err()
}

// AskForRecords makes the account's other devices call ShareRecords. The nodes may have dropped copies while this
// device was offline.
func (c *Groups) AskForRecords(tx *store.Tx) {
	c.addGroupCopy(tx, account.GroupCopy{Kind: account.GroupMissed, Group: ident.GroupID{ident.GroupType}})
}

// mergeRecord applies a sibling's record of a group.
func (c *Groups) mergeRecord(tx *store.Tx, fx *core.Effects, id ident.GroupID, r membership.Record) error {
	g, err := c.getOrNew(tx, id)
	if err != nil {
		return err
	}
	g.record = membership.Merge(g.record, r)
	g.record.Drop(c.blocked) // the sibling may not have seen the block yet
	return c.settle(tx, fx, g)
}

// hearFromDevices applies what the account's other devices have stored.
func (c *Groups) hearFromDevices(ctx context.Context) error {
	if !c.core.Keys.ManyDevices() || c.core.Keys.Deleted() {
		return nil
	}
	ctx, stop := stall.WithTimeout(ctx, requestTimeout)
	defer stop()
	return c.in.Sync(ctx)
}

// onAdopted updates all groups for a new generation of the account. A device may have been removed, and the
// credentials of pending requests are outdated.
func (c *Groups) onAdopted(tx *store.Tx, fx *core.Effects, _ *account.Adoption) error {
	for g := range c.stored(tx) {
		if err := c.settle(tx, fx, g); err != nil {
			return err
		}
		switch _, seeks := g.due(membership.SeekKeys); {
		case seeks && g.awaitsWelcome():
			c.scheduleReturn(tx, g, 0)
		case seeks && !c.core.Keys.ManyDevices():
			c.stopAwaitingDevices(tx, g.ID)
		}
	}
	return tx.Err()
}
