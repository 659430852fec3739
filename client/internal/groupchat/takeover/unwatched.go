package takeover

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
)

// LearnActive reads the log of a group that this device entered with release 0.4 or earlier, which watches no admins.
func (c *TakeOvers) LearnActive(ctx context.Context, id ident.GroupID) error {
	s, known := c.stateOf(id)
	if s == nil || known.Active != 0 || s.Form() == groups.FormPublic {
		return nil
	}
	w, err := c.Mailbox(id)
	if err != nil {
		return err
	}
	log, err := w.FetchLog(ctx, member.SeedKey{Seed: s.ReadKey()}, 0, 0)
	if err != nil {
		return err
	}
	return w.Update(func(tx *store.Tx, fx *core.Effects, g *member.Group) {
		if g.Opens() && member.WatchOf(tx, id).Active == 0 {
			c.NoteActive(tx, fx, g, member.LastActive(log...))
			c.TellAbandoned(tx, fx, g)
		}
	})
}
