package backfill

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

func (c *Backfiller) applyRequest(tx *store.Tx, g *member.Group, from ident.AccountID) {
	// This device may be between the two commits of the readmission.
	known := g.Opens() && (g.State.Member(from) != nil || g.State.WasMember(from) || c.StandingInvite(g, from) != nil)
	if known && c.Inbox.MayAnswer(tx, from) {
		taskLend.For(from).SetNote(tx, g.ID, c.Core.CopyDue(tx, c.Core.NowMS()), from)
	}
}

// lend runs taskLend. It sends the keys that an admin grants with a readmission: those since the day of the recovery.
func (c *Backfiller) lend(ctx context.Context, e store.GroupTask) error {
	to, _ := taskLend.Codec.Decode(e.Note) // a malformed note names no member
	log, err := c.admin.AppliedLog(ctx, e.Group, (*member.Group).Opens)
	if err != nil {
		return err
	}
	recovered, err := c.admin.RecoveredAt(ctx, to)
	if !people.Answered(err) {
		return err
	}
	if err := c.People.FetchCurrent(ctx, to); !people.Answered(err) {
		return err
	}
	// Such an account has the group's current keys, and no other admin could have doubted it.
	cameBack, err := c.admin.CommittedAloneSince(e.Group, log, to, unixms.Of(recovered))
	if err != nil {
		return err
	}
	return c.UpdateForTask(e, func(tx *store.Tx, g *member.Group) error {
		tx.DropGroupTasks(e.Group, e.Kind)
		var keys []byte
		switch {
		case !g.Opens():
		case c.isReadmitted(tx, g, log, to, recovered):
			keys = g.State.LendDays(to, groups.Day(recovered))
		case c.isLatecomer(tx, g, to) && !g.State.WasMember(to):
			keys = g.State.LendAllDays(c.Core.Net.Now(), recovered)
		case cameBack && joinedBefore(g.State.Member(to), log, recovered):
			keys = g.State.LendCurrentDays(to, groups.Day(recovered))
		}
		if keys == nil {
			return tx.Err()
		}
		return c.SendGroupControl(tx, to, &bodyv1.GroupReturn{GroupId: g.ID[:], DayKeys: keys})
	})
}

// isReadmitted reports whether an account was a member before its last recovery, and an admin has readmitted it since. Until
// then, it may be a thief with the phrase.
func (c *Backfiller) isReadmitted(tx *store.Tx, g *member.Group, log []envelope.Envelope, id ident.AccountID,
	recovered time.Time) bool {
	m, previous := g.State.Member(id), g.State.LastMembership(id)
	if m == nil || previous == 0 || m.Joined > uint64(len(log)) {
		return false
	}
	if !log[previous-1].StoredAt.Time().Before(recovered) || !g.State.Readmits(log[m.Joined-1].Body, id) {
		return false
	}
	return c.isVouched(tx, g, m)
}

// isVouched reports whether the present certificates of m's account vouch for its keys.
func (c *Backfiller) isVouched(tx *store.Tx, g *member.Group, m *groups.Member) bool {
	chain, _, _ := c.Chain(tx, m.Account) // without a chain nothing is known
	return chain != nil && chain.CheckVouch(groups.CredentialBytes(g.ID, m.Account, m.Sign), m.Credential) == nil
}

// joinedBefore reports whether m, which may be nil, has been a member since before a time.
func joinedBefore(m *groups.Member, log []envelope.Envelope, t time.Time) bool {
	return m != nil && m.Joined <= uint64(len(log)) && log[m.Joined-1].StoredAt.Time().Before(t)
}
