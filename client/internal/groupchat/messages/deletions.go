package messages

import (
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
)

// allRepeat is the largest group in which plain members repeat their deletions too.
const allRepeat = 100

// repeatDeletions answers a member that has returned after a recovery. Each return is a commit, so one answer between two
// commits is enough, and no member can cause more. In a large group only the moderators answer.
func (c *Messages) repeatDeletions(tx *store.Tx, fx *core.Effects, g *member.Group) {
	key, all := metaRepeated.For(g.ID.String()), moderates(g, c.Core.Me)
	if key.Get(tx) == uint64(g.HeadSeq) || g.Leaving || !all && len(g.State.Members()) > allRepeat {
		return
	}
	key.Set(tx, uint64(g.HeadSeq))
	delivery := store.Delivery{Kind: store.DeliveryGroup, Peer: g.ID.Key()}
	c.Convs.RepeatDeletions(tx, delivery, c.ConversationOf(tx, g.ID).String(), all)
	fx.Kick(g.ID)
}

// repeatVotes is repeatDeletions for the votes in that member's open polls. Only voters answer, so it has no limit on the
// size of the group.
func (c *Messages) repeatVotes(tx *store.Tx, fx *core.Effects, g *member.Group, author ident.AccountID) {
	key := metaRepeated.For(g.ID.String() + "/" + author.String())
	if key.Get(tx) == uint64(g.HeadSeq) || g.Leaving {
		return
	}
	delivery := store.Delivery{Kind: store.DeliveryGroup, Peer: g.ID.Key()}
	if c.Convs.RepeatVotes(tx, delivery, c.ConversationOf(tx, g.ID).String(), author) {
		key.Set(tx, uint64(g.HeadSeq))
		fx.Kick(g.ID)
	}
}
