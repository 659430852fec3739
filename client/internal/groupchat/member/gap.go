package member

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// A Gap is a period whose messages a member cannot read. It is the JSON of taskGap.
type Gap struct {
	From, Until unixms.Time
	After       envelope.Seq // a commit that precedes it
	Cursor      envelope.Seq // the place of its notice if the mailbox has no message since From
}

// surelyKept is the age up to which even a full mailbox has a group's messages.
const surelyKept = 7 * Day

// FindGap notes in at the period that a member cannot read, when it gets keys on a device that has had none. Call it
// before Enter, and not for the keys of a sibling, which has the history.
func (c *Engine) FindGap(tx *store.Tx, g *Group, at *Placed) error {
	phase := g.Record.Term.Phase
	if phase != membership.TermOpen && phase != membership.TermUndone || LastCurrent(tx, g.ID) != 0 {
		return nil
	}
	from, err := c.completeUntil(tx, g)
	if earlier, ok := c.Linked(tx, devicesync.GroupPredecessor, g.ID); ok && LastCurrent(tx, earlier) != 0 {
		from = at.Created
	}
	if err != nil || from == 0 || from >= at.Readable {
		return err
	}
	at.gap = &Gap{From: from, Until: at.Readable, After: lastBefore(at.log, from.Day()), Cursor: at.HeadSeq}
	return nil
}

// FindGuestGap notes in at the period between a guest's invitation and the first generation whose keys it has got. Call it
// before Enter.
func (at *Placed) FindGuestGap(s *groups.State) {
	invited := s.Admission().Invited
	if invited == 0 || invited > uint64(len(at.log)) {
		return
	}
	invitation := at.log[invited-1]
	if GenerationStart(at.log, s.FirstGeneration()).Seq > invitation.Seq {
		at.gap = &Gap{From: invitation.StoredAt, Until: at.Readable, After: invitation.Seq, Cursor: at.HeadSeq}
	}
}

// lenderPatience is the time that other members get to shorten a gap before the conversation shows it.
const lenderPatience = time.Minute

// scheduleGap schedules the notice of a gap. A member that has returned first tries to get the messages since its recovery,
// and one that has come late to a continued cluster all of them.
func (c *Engine) scheduleGap(tx *store.Tx, g *Group, missed Gap) {
	var recovered unixms.Time
	c.Core.Keys.Read(func(s *account.State) { recovered = s.RecoveredAt() })
	returned := g.State.WasMember(c.Core.Me) || g.Admin() // an only admin keeps its membership
	_, late := c.StrandedPredecessor(tx, g.ID)
	if recovered >= missed.Until || !late && (recovered == 0 || !returned) {
		taskGap.SetNote(tx, g.ID, c.Core.NowMS(), missed)
		return
	}
	taskGap.SetNote(tx, g.ID, c.After(lenderPatience), missed)
	missed.From = max(missed.From, recovered)
	TaskBorrow.SetNote(tx, g.ID, c.Core.NowMS(), missed)
}

// NoticeGapSoon lets the conversation show a gap without waiting for other members.
func (c *Engine) NoticeGapSoon(tx *store.Tx, id ident.GroupID) {
	taskGap.Hasten(tx, id, c.Core.NowMS())
}

// ShortenGap ends a gap that the conversation does not show yet at a time.
func ShortenGap(tx *store.Tx, id ident.GroupID, until unixms.Time) {
	if missed, ok := taskGap.Note(tx, id); ok {
		missed.Until = min(missed.Until, until)
		due, _ := taskGap.Due(tx, id)
		taskGap.SetNote(tx, id, due, missed)
	}
}

// ShareGap notes in the groups document from when a device that asks for keys lacks the group's messages. The backups that
// it writes meanwhile would otherwise hide that from a device that replaces it.
func (c *Engine) ShareGap(tx *store.Tx, g *Group) error {
	from, err := c.completeUntil(tx, g)
	if err != nil || LastCurrent(tx, g.ID) != 0 {
		return err
	}
	return c.setMissedFrom(tx, g.ID, from)
}

func (c *Engine) setMissedFrom(tx *store.Tx, id ident.GroupID, from unixms.Time) error {
	if c.Core.Millis(tx, devicesync.GroupMissedFrom, string(id[:])) == from {
		return nil
	}
	return c.Core.Docs(tx).Set(c.Core.NowMS(), devicesync.GroupMissedFrom, string(id[:]), devicesync.Uint(uint64(from)))
}

// noticeGap runs taskGap. It adds a notice where the missing messages would stand, unless the mailbox shows that there are none.
func (c *Engine) noticeGap(ctx context.Context, e store.GroupTask) error {
	missed, _ := taskGap.Codec.Decode(e.Note) // a malformed note is an empty gap
	first, err := c.firstAfter(ctx, e.Group, missed)
	if err != nil {
		return err
	}
	written := first.Seq != 0 && first.StoredAt < missed.Until
	place := missed.Cursor
	if written {
		place = first.Seq
	} else if first.Seq != 0 {
		place = first.Seq - 1
	}
	if c.Core.NowMS().Sub(missed.From) >= surelyKept {
		written = missed.From < missed.Until
	}
	return c.RunIfUnchanged(e, func(tx *store.Tx, fx *core.Effects, g *Group) error {
		taskGap.Drop(tx, g.ID)
		if written {
			n := &bodyv1.Notice{Kind: bodyv1.Notice_KIND_GAP, Members: [][]byte{c.Core.Me[:]}, From: int64(missed.From),
				Until: int64(missed.Until)}
			c.AddNotice(tx, fx, g, NoticeID("gap", g.ID, g.Joined()), n, missed.Until, place)
		}
		return tx.Err()
	})
}

// WrittenIn reports whether a group's mailbox has a message from a gap.
func (c *Engine) WrittenIn(ctx context.Context, id ident.GroupID, missed Gap) (bool, error) {
	first, err := c.firstAfter(ctx, id, missed)
	return first.Seq != 0 && first.StoredAt < missed.Until, err
}

// firstAfter returns the first message in a group's mailbox since the beginning of a gap, or the zero Envelope.
func (c *Engine) firstAfter(ctx context.Context, id ident.GroupID, missed Gap) (none envelope.Envelope, _ error) {
	box, err := c.Mailbox(id)
	if err != nil {
		return none, err
	}
	var key SeedKey
	err = c.Core.View(func(tx *store.Tx) error {
		g, err := c.Get(tx, id)
		if err == nil && g.State != nil {
			key.Seed = g.State.ReadKey()
		}
		return err
	})
	if err != nil {
		return none, err
	}
	for after := missed.After; ; {
		page, err := box.fetchPage(ctx, key, envelope.GroupMail, after, 0)
		if err != nil {
			return none, err
		}
		for _, e := range page.Envelopes {
			if e.StoredAt > missed.From {
				return e, nil
			}
		}
		if !page.More || page.Seq <= after {
			return none, nil
		}
		after = page.Seq
	}
}

// completeUntil returns the time up to which this device has a group's messages, or gets them from the history backup.
func (c *Engine) completeUntil(tx *store.Tx, g *Group) (unixms.Time, error) {
	if noted := c.Core.Millis(tx, devicesync.GroupMissedFrom, string(g.ID[:])); noted != 0 {
		return noted, nil
	}
	conversation := c.ConversationOf(tx, g.ID)
	until := c.Core.Millis(tx, devicesync.GroupJoinedAt, string(conversation[:]))
	until = max(until, c.Hooks.RestoredUntil(tx))
	rows, err := tx.Messages(store.Query{Conversation: conversation.String(), Newest: true, Limit: 100})
	for _, m := range rows {
		if !m.Notice {
			until = max(until, m.StoredAt)
		}
	}
	return until, err
}
