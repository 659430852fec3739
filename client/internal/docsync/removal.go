package docsync

import (
	"context"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A device that changes a contact without knowing of its removal would bring a part of it back. It therefore repeats
// the removal, but only after it has read all deltas: a later one may add the contact again.

// afterRemoval resolves local changes to a contact that another device removed. If this device has written to
// the contact since, it is approved again. Other changes are left to RepeatRemovals.
func (c *Syncer) afterRemoval(tx *store.Tx, p *people.Person, now unixms.Time) error {
	id := p.Account
	if c.addedOrBlocked(tx, id) {
		return nil
	}
	if tx.LastSent(id.String()) > c.convs.ClearedWhen(tx, id.String()) {
		p.Approved = false
		_, err := c.people.Approve(tx, p, now)
		c.people.Save(tx, *p)
		return err
	}
	if len(c.revived(tx, id)) > 0 {
		c.removals = append(c.removals, id)
		c.core.Wake()
	}
	return nil
}

func (c *Syncer) addedOrBlocked(tx *store.Tx, id ident.AccountID) bool {
	_, added := c.core.Docs(tx).Get(devicesync.ContactApproved, string(id[:]))
	return added || c.people.Blocked(tx, id)
}

// revived returns the documents in which this device has changed a removed contact, unless the device that removed it
// has done so too.
func (c *Syncer) revived(tx *store.Tx, id ident.AccountID) (docs []devicesync.Doc) {
	if c.addedOrBlocked(tx, id) {
		return nil
	}
	remover := c.core.Docs(tx).RemovedBy(devicesync.Contacts, string(id[:]))
	for _, doc := range []devicesync.Doc{devicesync.Contacts, devicesync.Conversations} {
		writers := c.core.Docs(tx).Writers(doc, string(id[:]))
		if slices.Contains(writers, c.core.Keys.Device()) && !slices.Contains(writers, remover) {
			docs = append(docs, doc)
		}
	}
	return docs
}

// RemovalsDue reports whether RepeatRemovals has work.
func (c *Syncer) RemovalsDue(*store.Tx) bool { return len(c.removals) > 0 }

// RepeatRemovals drops this device's changes to the contacts that another device had removed. If the process ends
// first, all devices keep the changes.
func (c *Syncer) RepeatRemovals(ctx context.Context) error {
	if err := c.in.Sync(ctx); err != nil {
		return err
	}
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		for _, id := range c.removals {
			for _, doc := range c.revived(tx, id) {
				if err := c.core.Docs(tx).Remove(unixms.Of(fx.Now), doc, string(id[:])); err != nil {
					return err
				}
			}
			c.convs.ConversationChanged(fx, id.String())
			fx.Emit(core.Event{Kind: core.EventContact, Contact: &id})
		}
		tx.OnCommit(func() { c.removals = nil })
		return c.core.SaveDocuments(tx)
	})
}
