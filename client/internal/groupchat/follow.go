package groupchat

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// follow applies the group's mailbox in order until ctx ends.
func (w *worker) follow(ctx context.Context) error {
	return w.Subscribe(ctx, w.FollowSubscription, func(ctx context.Context, p member.Subscription,
		batch []envelope.Envelope) error {
		if len(p.Namespaces) == 1 {
			return w.join.ApplyLogWhileJoining(ctx, batch)
		}
		if p.Early {
			if err := w.AwaitMembership(ctx); err != nil {
				return err
			}
		}
		if err := w.checkDropped(ctx, member.SeedKey{Seed: p.Key}, batch); err != nil {
			return err
		}
		return w.applyBatch(ctx, batch)
	}, w.scout)
}

// applyBatch applies envelopes in order. Each commit ends a segment, since later envelopes need the new
// state.
func (w *worker) applyBatch(ctx context.Context, batch []envelope.Envelope) error {
	return core.InSegments(ctx, batch, envelope.GroupLog, w.applyMessages, w.applyCommit)
}

// scout reads the log ahead of the state to find the newest generation's read key, since nodes serve no
// messages to older keys. The state itself applies the commits in order with the messages.
func (w *worker) scout(ctx context.Context, head envelope.Seq) error {
	var s *groups.State
	var cursor envelope.Seq
	err := w.c.core.View(func(tx *store.Tx) error {
		g, err := w.c.member.Get(tx, w.Group)
		if err != nil || g.State == nil {
			return err
		}
		cursor, s = g.Cursor, g.State.Clone()
		return nil
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	if s == nil {
		return fault.New(fault.Unavailable, "follow group", "this device lacks the group's keys")
	}
	was, key := s.Generation(), member.SeedKey{Seed: s.ReadKey()}
	log, err := w.FetchLog(ctx, key, cursor, head)
	if err != nil {
		return err
	}
	slots := map[groups.Locator][]byte{}
	for _, e := range log {
		wish := member.SlotRequestOf(s, e.Body)
		slot, err := w.Slot(ctx, wish, key)
		if err != nil {
			return err
		}
		if wish.Fresh && slot == nil {
			return w.leftOut(ctx, e, wish, key)
		}
		if err := s.Apply(w.c.core.Net.Now(), e.Body, slot); err != nil {
			return w.refused(ctx, e, wish, err)
		}
		if slot != nil {
			slots[wish.At] = slot
		}
	}
	if s.Generation() == was {
		return fault.New(fault.Unavailable, "follow group", "the log does not show the new keys yet")
	}
	w.SetAhead(s, slots)
	w.c.Moved.Fire()
	return nil
}
