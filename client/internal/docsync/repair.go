package docsync

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
)

// Mend merges the shared documents into a profile that was repaired, and does nothing in any other.
func (c *Syncer) Mend(ctx context.Context) error {
	lost := false
	err := c.core.View(func(tx *store.Tx) error {
		lost = MetaMend.Get(tx)
		return nil
	})
	if err != nil || !lost {
		return err
	}
	if err := c.Load(ctx, nil); err != nil {
		return err
	}
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		var all []devicesync.Touched
		for _, doc := range []devicesync.Doc{devicesync.Contacts, devicesync.Conversations,
			devicesync.Groups} {
			for _, subject := range c.core.Docs(tx).Subjects(doc) {
				all = append(all, devicesync.Touched{Doc: doc, Subject: subject})
			}
		}
		MetaMend.Set(tx, false)
		c.core.Doubt(tx, fx) // the other devices have the messages that were lost
		return c.ApplyMerged(tx, fx, all)
	})
}
