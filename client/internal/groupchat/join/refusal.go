package join

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// A device without keys learns only from an admin that its account was removed. It believes the admins that it knows. Anyone
// else has to sign with the admin key that the log has.

// A refusal is the note of taskRefusal.
type refusal struct {
	Ended uint64
	Proof []byte
}

// holdRefusal stores the refusal of an account that is no known admin, for checkRefusal.
func (c *Joiner) holdRefusal(tx *store.Tx, g *member.Group, from ident.AccountID, r *bodyv1.GroupReturn) {
	if len(r.GetProof()) == groups.RefusalProofSize && c.Inbox.MayAnswer(tx, from) {
		taskRefusal.For(from).SetNote(tx, g.ID, c.Core.NowMS(), refusal{Ended: r.GetEnded(), Proof: r.GetProof()})
	}
}

// checkRefusal runs taskRefusal.
func (c *Joiner) checkRefusal(ctx context.Context, e store.GroupTask) error {
	held, _ := taskRefusal.Codec.Decode(e.Note) // a malformed note has no proof
	commits, verdict := c.verifyRefusal(ctx, e.Group, held)
	if errors.Is(verdict, fault.Unavailable) || errors.Is(verdict, fault.Limited) || ctx.Err() != nil {
		return verdict
	}
	return c.RunIfUnchanged(e, func(tx *store.Tx, fx *core.Effects, g *member.Group) error {
		tx.DropGroupTasks(e.Group, e.Kind)
		if _, seeks := g.Due(membership.SeekKeys); !seeks || !g.AwaitsWelcome() {
			return tx.Err()
		}
		if verdict == nil {
			return c.applyRefusal(tx, fx, g, held.Ended)
		}
		// The keys may have changed while the answer waited. A former admin can cause only one request for each commit.
		if noted, _ := markerReminders.Note(tx, g.ID); errors.Is(verdict, fault.Stale) && commits > noted.AskedAt {
			noted.AskedAt = commits
			markerReminders.SetNote(tx, g.ID, store.Held, noted)
			c.scheduleReturn(tx, g, 0)
		}
		return tx.Err()
	})
}

// verifyRefusal checks a refusal against a group's log, and returns the length of that. Errors: those of
// groups.Refusal.Verify and of the request.
func (c *Joiner) verifyRefusal(ctx context.Context, id ident.GroupID, held refusal) (commits int, err error) {
	r, err := groups.DecodeRefusal(id, c.Core.Me, held.Ended, held.Proof)
	if err != nil {
		return 0, err
	}
	box, err := c.Mailbox(id)
	if err != nil {
		return 0, err
	}
	log, err := box.FetchLog(ctx, member.SeedKey{Seed: r.ReadKey()}, 0, 0)
	if err != nil {
		return 0, err
	}
	return len(log), r.Verify(c.Core.Cluster.ID, member.Bodies(log))
}

// applyRefusal applies an admin's answer that the membership which began with commit joined has ended. The request's
// keys stay, because the admin may have seen only the removal with which another began the rejoin.
func (c *Joiner) applyRefusal(tx *store.Tx, fx *core.Effects, g *member.Group, joined uint64) error {
	if g.State != nil {
		return nil // the log will show it
	}
	_, sought := g.Due(membership.SeekKeys)
	g.Record.Refuse(joined)
	if err := c.SettleAndShare(tx, fx, g); err != nil {
		return err
	}
	if _, seeks := g.Due(membership.SeekKeys); sought && !seeks {
		n := &bodyv1.Notice{Kind: bodyv1.Notice_KIND_REMOVED, Members: [][]byte{c.Core.Me[:]}}
		c.AddNotice(tx, fx, g, member.NoticeID("end", g.ID, joined), n, c.Core.NowMS(), g.Cursor)
	}
	return tx.Err()
}
