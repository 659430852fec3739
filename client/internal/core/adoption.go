package core

import (
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
)

// An adoption changes two files: first the keys, and then the store, through Hooks.Adopted. Its changes are noted in the store
// beforehand, so that the hooks also run if the process ends in between.

// prepareAdoption notes the changes of the next generation, and journals it.
func (c *Core) prepareAdoption(group []byte) error {
	var a *account.Adoption
	c.Keys.Read(func(s *account.State) { a = s.Preview(group) })
	if a == nil {
		return nil
	}
	return c.Update(func(tx *store.Tx, _ *Effects) error {
		metaAdoption.Set(tx, *a)
		return c.journalGeneration(tx, a.G, group)
	})
}

// FinishAdoption sends the other devices this one's next key and the permit of its recovery, and runs Hooks.Adopted. It does
// nothing if that is done for the current generation.
func (c *Core) FinishAdoption() error {
	if Load(c, metaAdoption.Get).G == 0 {
		return nil
	}
	return c.Update(func(tx *store.Tx, fx *Effects) error {
		a, noted := metaAdoption.Lookup(tx)
		if !noted || a.G != c.generation() {
			return tx.Err()
		}
		metaAdoption.Drop(tx)
		if a.Announce {
			tx.AddDelivery(&store.Delivery{Kind: store.DeliveryAnnounce, Peer: c.Me.Key(), SentAt: c.NowMS()})
			c.sharePermit(tx, fx, a.G)
		}
		fx.Kick(c.Me)
		for _, f := range c.Hooks.Adopted {
			if err := f(tx, fx, &a); err != nil {
				return err
			}
		}
		return tx.Err()
	})
}
