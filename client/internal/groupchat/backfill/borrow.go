package backfill

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// maxAsked is the number of members that get a request. Some may be away.
const maxAsked = 8

// ask runs member.TaskBorrow.
func (c *Backfiller) ask(ctx context.Context, e store.GroupTask) error {
	missed, _ := member.TaskBorrow.Codec.Decode(e.Note) // a malformed note is an empty gap
	written, err := c.WrittenIn(ctx, e.Group, missed)
	if err != nil {
		return err
	}
	return c.UpdateForTask(e, func(tx *store.Tx, g *member.Group) error {
		member.TaskBorrow.Drop(tx, g.ID)
		if !written {
			c.NoticeGapSoon(tx, g.ID)
			return tx.Err()
		}
		for _, m := range lenders(g.State) {
			markerAsked.For(m.Account).SetNote(tx, g.ID, c.After(member.MaxHistory*member.Day), missed)
			if err := c.SendGroupControl(tx, m.Account, &bodyv1.GroupReturn{GroupId: g.ID[:], WantsDayKeys: true}); err != nil {
				return err
			}
		}
		return tx.Err()
	})
}

// lenders returns the members to ask. Leaf keys change weekly while a member is online, so those with the most come first.
func lenders(s *groups.State) []*groups.Member {
	others := slices.DeleteFunc(s.Members(), func(m *groups.Member) bool { return m.Account == s.Self() })
	slices.SortFunc(others, func(a, b *groups.Member) int {
		return cmp.Or(cmp.Compare(b.LeafNumber, a.LeafNumber), cmp.Compare(a.Joined, b.Joined))
	})
	return others[:min(len(others), maxAsked)]
}

func (c *Backfiller) applyAnswer(tx *store.Tx, g *member.Group, from ident.AccountID, keys []byte) {
	if missed, asked := markerAsked.For(from).Note(tx, g.ID); asked {
		markerAsked.For(from).Drop(tx, g.ID)
		taskRead.For(from).SetNote(tx, g.ID, c.Core.NowMS(), Loan{missed, keys})
	}
}

// read runs taskRead.
func (c *Backfiller) read(ctx context.Context, e store.GroupTask) error {
	loan, _ := taskRead.Codec.Decode(e.Note) // a malformed note has no keys
	complete, err := c.readGap(ctx, e.Group, loan)
	if err != nil {
		return err
	}
	return c.UpdateForTask(e, func(tx *store.Tx, g *member.Group) error {
		tx.DropGroupTasks(e.Group, e.Kind)
		if complete {
			member.ShortenGap(tx, g.ID, loan.Gap.From)
		}
		return tx.Err()
	})
}

// errGapEnds stops the reading of a mailbox.
var errGapEnds = errors.New("end of the gap")

// readGap applies the messages of a gap that a loan decrypts, and reports whether those are all.
func (c *Backfiller) readGap(ctx context.Context, id ident.GroupID, loan Loan) (complete bool, err error) {
	var open func([]byte) (*groups.Message, error)
	span := core.Range{Purpose: core.PurposeInbox, Namespaces: []envelope.Namespace{envelope.GroupMail}, After: loan.Gap.After,
		Current: true}
	if err := c.Core.View(func(tx *store.Tx) error {
		g, err := c.Get(tx, id)
		if err == nil && g.Opens() {
			span.Mailbox, span.Key = g.State.MailboxID(), member.SeedKey{Seed: g.State.ReadKey()}
			open, _ = g.State.BorrowDays(loan.Keys) // nil if they are malformed
		}
		return member.OrNoGroup(err)
	}); err != nil {
		return false, core.WrapStoreError(err)
	}
	if open == nil {
		return false, nil
	}
	complete = true
	_, err = c.Core.Read(ctx, span, func(page []envelope.Envelope) error {
		for _, e := range page {
			if e.StoredAt >= loan.Gap.Until {
				return errGapEnds
			}
			m, err := open(e.Body)
			if err != nil {
				complete = complete && e.StoredAt <= loan.Gap.From
				continue
			}
			if err := c.receive(id, m, e); err != nil {
				return err
			}
		}
		return nil
	})
	if errors.Is(err, errGapEnds) {
		err = nil
	}
	return complete, err
}

func (c *Backfiller) receive(id ident.GroupID, m *groups.Message, e envelope.Envelope) error {
	return c.Core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
		g, err := c.Get(tx, id)
		if err != nil || !g.Opens() {
			return member.OrNoGroup(err)
		}
		return c.messages.Receive(tx, fx, g, m, e)
	})
}
