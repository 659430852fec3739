package member

import (
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
)

// Disowned reports whether the account has given up a successor. It must run inside a transaction.
func (c *Engine) Disowned(tx *store.Tx, id ident.GroupID) bool {
	return c.Core.IsTrue(tx, devicesync.GroupDisowned, string(id[:]))
}

// DisownSuccessors gives up the successors that the account founded while this device did not know of a removal on the lost
// cluster. The removed device may have their keys, and nobody who knew of the removal follows them.
func (c *Engine) DisownSuccessors(tx *store.Tx, fx *core.Effects, a *account.Adoption) error {
	removal := c.Core.UndoneRemovals(tx).Find(a.G)
	if removal == nil {
		return tx.Err()
	}
	for g := range c.Stored(tx) {
		old, continues := c.StrandedPredecessor(tx, g.ID)
		if !continues || g.State == nil || g.Joined() != 1 || c.Disowned(tx, g.ID) {
			continue
		}
		if note, _ := TaskContinue.Note(tx, old); removal.Created < note.Since {
			if err := c.disown(tx, fx, g, old); err != nil {
				return err
			}
		}
	}
	return tx.Err()
}

// disown hides g, and returns this device's messages in it to the queue of the stranded group.
func (c *Engine) disown(tx *store.Tx, fx *core.Effects, g *Group, stranded ident.GroupID) error {
	old, err := c.Get(tx, stranded)
	if err != nil {
		return OrNoGroup(err)
	}
	if err := c.Core.Docs(tx).Set(c.Core.NowMS(), devicesync.GroupDisowned, string(g.ID[:]), devicesync.Bool(true)); err != nil {
		return err
	}
	if g.State != nil {
		dropInvitations(tx, g)
	}
	c.Outbox.ResendSince(tx, fx, g.ID.Key(), 0)
	tx.RedirectGroupDeliveries(g.ID, stranded)
	markerReplaced.Drop(tx, stranded)
	note, _ := TaskContinue.Note(tx, stranded)
	note.Compared = 0
	TaskContinue.SetNote(tx, stranded, c.Core.NowMS(), note)
	c.Changed(tx, fx, stranded)
	return errors.Join(c.Settle(tx, fx, old), c.Core.SaveDocuments(tx))
}

// DisownFollowed gives up a successor that another account's removed device has founded. Unlike a departure, that sends nothing to it.
func (c *Engine) DisownFollowed(tx *store.Tx, fx *core.Effects, g *Group, stranded ident.GroupID) error {
	if err := c.disown(tx, fx, g, stranded); err != nil {
		return err
	}
	if g.State == nil {
		g.Record.Decline(c.Local(tx, g), c.Core.NowMS())
		g.Record.End(g.Record.Term.Joined, membership.TermLeft, 0)
		return c.Settle(tx, fx, g)
	}
	g.EndTerm(membership.TermLeft)
	return errors.Join(c.EraseKeys(tx, g), c.Settle(tx, fx, g))
}
