package groupchat

import (
	"context"
	"slices"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/pushwire"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// markForPush says in put whether the encoded body that it stores should notify the other members.
func (c *Groups) markForPush(put *envelope.Store, id ident.GroupID, body []byte) {
	if !c.core.Pushes() {
		return
	}
	switch notifies, call := content.Notifies(body); {
	case call:
		put.Wake = c.core.NewTag(id.Key(), new(pushwire.GroupCallKey(id)))
	case notifies:
		put.Wake = c.core.NewTag(id.Key(), nil)
	default:
		put.Silent = true
	}
}

// wakeAdmitted sends a direct message to each account whose request was just granted. It has no registration in the
// group yet, so only that can notify its phone.
func (w *worker) wakeAdmitted(asked []store.GroupAsk) error {
	if !w.c.core.Pushes() {
		return nil
	}
	err := w.c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		g, err := w.c.get(tx, w.id)
		if err != nil || g.state == nil {
			return orNoGroup(err)
		}
		for _, ask := range asked {
			// A new generation may have been committed in place of the admission.
			if ask.Kind != askRequest || g.state.Member(ask.Account) == nil {
				continue
			}
			if err := w.c.sendGroupControl(tx, ask.Account, &bodyv1.GroupReturn{GroupId: g.ID[:]}); err != nil {
				return err
			}
		}
		return tx.Err()
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	return nil
}

// A Membership is the account's place in a group whose keys this device has.
type Membership struct {
	Group   ident.GroupID
	Joined  uint64 // the commit that began it
	Leaving bool   // the admins have yet to end it
	Cursor  envelope.Seq
	Read    private.Key
	Admin   private.Key // zero: the account is no admin
}

// Membership returns the account's place in a group, or false if this device has none of its keys.
func (c *Groups) Membership(tx *store.Tx, id ident.GroupID) (m Membership, ok bool) {
	g, err := c.get(tx, id)
	if err != nil || g.state == nil || !g.opens() && !g.Leaving {
		return m, false
	}
	m = Membership{Group: id, Leaving: !g.opens(), Cursor: g.Cursor, Read: g.state.ReadKey()}
	if me := g.state.Member(c.core.Me); me != nil {
		m.Joined = me.Joined
	}
	if g.admin() {
		m.Admin, _ = g.state.AdminKey()
	}
	return m, true
}

// Ended reports whether this device knows that the account is not a member of a group. It does not while it merely
// lacks the keys.
func (c *Groups) Ended(tx *store.Tx, id ident.GroupID) bool {
	g, err := c.get(tx, id)
	return err != nil || !g.lives()
}

// Members returns the members of a group whose keys this device has.
func (c *Groups) Members(tx *store.Tx, id ident.GroupID) (out []ident.AccountID) {
	if g, err := c.get(tx, id); err == nil && g.state != nil {
		for _, m := range g.state.Members() {
			out = append(out, m.Account)
		}
	}
	return out
}

// OnDeparture registers f for the commits that end a membership in a group of which the account is an admin. Call it
// before Run.
func (c *Groups) OnDeparture(f func(*store.Tx, ident.PeerKey)) { c.onDeparture = f }

func (c *Groups) noteDepartures(tx *store.Tx, g *group, b before) {
	gone := func(m *groups.Member) bool { return g.state.Member(m.Account) == nil }
	if c.onDeparture != nil && g.admin() && b.Generation != g.state.Generation() && slices.ContainsFunc(b.Members, gone) {
		c.onDeparture(tx, g.ID.Key())
	}
}

// CatchUp waits until this device has applied everything in a group's mailbox. It needs Run.
func (c *Groups) CatchUp(ctx context.Context, id ident.GroupID) error { return c.catchUp(ctx, id) }
