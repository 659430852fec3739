package member

import (
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
)

// welcomeKeys returns the keys with which an admin's welcome may let the account enter a group.
func (c *Engine) welcomeKeys(h store.GroupHandover) (all []Handed, err error) {
	w, err := groups.DecodeWelcome(h.Body)
	if err != nil || w.Group != h.Group {
		return nil, nil
	}
	err = c.Core.View(func(tx *store.Tx) error {
		g, err := c.Get(tx, h.Group)
		if err != nil {
			return OrNoGroup(err)
		}
		for _, a := range g.Record.Candidates(true) {
			if keys, err := groups.UnmarshalKeys(a.Keys); err == nil {
				all = append(all, Handed{Key: w.ReadKey(), Ticket: keys.EntryKeys(h.Group, c.Core.Me), index: w.HeadIndex,
					hash: w.HeadHash})
			}
		}
		return nil
	})
	if err != nil {
		return nil, core.WrapStoreError(err)
	}
	return all, nil
}

// askAfterWelcome starts over after a welcome for keys that the account lacks, once for each head of the log. An admin
// has granted another request, and has dropped this one as outdated, or refused it between the two commits.
func (c *Engine) askAfterWelcome(id ident.GroupID, head uint64) error {
	return c.Core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
		g, err := c.Get(tx, id)
		if err != nil || g.State != nil || g.Record.Term.Ended() || head <= g.welcomed {
			return OrNoGroup(err)
		}
		g.welcomed = head
		if _, err := c.RejoinKeys(tx, g); err != nil { // a new attempt outranks a refusal
			return err
		}
		TaskReturn.Drop(tx, id)
		return c.Settle(tx, fx, g)
	})
}
