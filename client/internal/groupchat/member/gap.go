package member

import (
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// NoticeGap adds a notice of the period that a member cannot read, when it gets keys on a device that has had none. Call it
// before Enter, and not for the keys of a sibling, which has the history.
func (c *Engine) NoticeGap(tx *store.Tx, fx *core.Effects, g *Group, s *groups.State, at Placed) error {
	phase := g.Record.Term.Phase
	if phase != membership.TermOpen && phase != membership.TermUndone || LastCurrent(tx, g.ID) != 0 {
		return nil
	}
	from, err := c.completeUntil(tx, g, at)
	if err != nil || from == 0 || from >= at.Readable {
		return err
	}
	n := &bodyv1.Notice{Kind: bodyv1.Notice_KIND_GAP, Members: [][]byte{c.Core.Me[:]}, From: int64(from),
		Until: int64(at.Readable)}
	c.AddNotice(tx, fx, g, NoticeID("gap", g.ID, s.Member(c.Core.Me).Joined), n, at.Readable, at.Cursor)
	return tx.Err()
}

// completeUntil returns the time up to which this device has a group's messages, or gets them from the history backup.
func (c *Engine) completeUntil(tx *store.Tx, g *Group, at Placed) (unixms.Time, error) {
	if earlier, ok := c.Linked(devicesync.GroupPredecessor, g.ID); ok && LastCurrent(tx, earlier) != 0 {
		return at.Created, nil
	}
	conversation := c.ConversationOf(g.ID)
	until := c.Core.Millis(devicesync.GroupJoinedAt, string(conversation[:]))
	if c.RestoredUntil != nil {
		until = max(until, c.RestoredUntil(tx))
	}
	rows, err := tx.Messages(store.Query{Conversation: conversation.String(), Newest: true, Limit: 100})
	for _, m := range rows {
		if !m.Notice {
			until = max(until, m.StoredAt)
		}
	}
	return until, err
}
