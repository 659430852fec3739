package backfill

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/groupchat/messages"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/stall"
)

// readNames runs member.TaskNames. It reads a single page, which bounds the cost of joining a busy group.
func (c *Backfiller) readNames(ctx context.Context, e store.GroupTask) error {
	after, _ := member.TaskNames.Codec.Decode(e.Note)
	span := core.Range{Purpose: core.PurposeInbox, Namespaces: []envelope.Namespace{envelope.GroupMail}, After: after}
	opens := false
	if err := c.Core.View(func(tx *store.Tx) error {
		g, err := c.Get(tx, e.Group)
		opens = err == nil && g.Opens()
		if opens {
			span.Mailbox, span.Key = g.State.MailboxID(), member.SeedKey{Seed: g.State.ReadKey()}
		}
		return member.OrNoGroup(err)
	}); err != nil {
		return core.WrapStoreError(err)
	}
	var mail []envelope.Envelope
	if opens {
		ctx, stop := stall.WithTimeout(ctx, member.RequestTimeout)
		defer stop()
		_, err := c.Core.Read(ctx, span, func(page []envelope.Envelope) error {
			mail = page
			return errGapEnds
		})
		if err != nil && !errors.Is(err, errGapEnds) {
			return err
		}
	}
	return c.RunIfUnchanged(e, func(tx *store.Tx, fx *core.Effects, g *member.Group) error {
		member.TaskNames.Drop(tx, e.Group)
		for _, env := range mail {
			if !g.Opens() || env.Seq > g.Cursor {
				break
			}
			m, err := g.State.Open(env.Body)
			if err != nil || !messages.IsIntroduction(m.Body) {
				continue
			}
			if err := c.messages.Receive(tx, fx, g, m, env); err != nil {
				return err
			}
		}
		return tx.Err()
	})
}
