package groupchat

import (
	"context"
	"crypto/rand"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// TestMadeUpInvitationStopsNoJoin: a stranger who knows the group's ID sends one to somebody who has asked to
// join.
func TestMadeUpInvitationStopsNoJoin(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice := create(t, m)
		bob := create(t, m)
		mallory := create(t, m)
		id := alice.group(t, "walkers").ID
		link := alice.link(t, id, 1, 0) // unlike an invitation, it needs an admin
		alice.kill()
		bob.join(t, link)
		ok(t, "forge", mallory.forgeInvitation(patient(t), id, bob.id()))
		mallory.idle(t)
		bob.sync(t)
		bob.in(t, id, "no admin", status(Waiting))
		alice.reopen(t)
		bob.in(t, id, "joined", status(Joined))
	})
}

// TestRemovalEndsAReturn: another admin removes a member whom this one is about to let in again.
func TestRemovalEndsAReturn(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		var armed atomic.Bool
		staged, removed := make(chan struct{}), make(chan struct{})
		cfg := configure(t, m)
		cfg.pace.CommitHook = func(ctx context.Context, at string) {
			if at == "staged" && armed.Swap(false) {
				close(staged)
				select {
				case <-removed:
				case <-ctx.Done():
				}
			}
		}
		alice := createWith(t, cfg)
		bob := create(t, m)
		carol := create(t, m)
		approve(t, alice, bob)
		approve(t, alice, carol)
		id := alice.group(t, "walkers").ID
		alice.let(t, id, bob)
		alice.let(t, id, carol)
		ok(t, "role", alice.SetRole(patient(t), id, bob.id(), RoleAdmin))
		bob.in(t, id, "the role", func(g View) bool { return g.Role == RoleAdmin })
		armed.Store(true)
		ok(t, "return", alice.wantReturn(id, carol.id()))
		select {
		case <-staged:
		case <-patient(t).Done():
			t.Fatal("no attempt to let her in again")
		}
		ok(t, "remove", bob.Remove(patient(t), id, Remove, carol.id()))
		close(removed)
		ok(t, "another change", alice.Rekey(patient(t), id))
		g, err := alice.View(t.Context(), id)
		ok(t, "group", err)
		if isMember(carol.id())(g) {
			t.Error("who was removed is a member again")
		}
	})
}

// forgeInvitation sends an invitation to a group of which this account knows the ID, and nothing else.
func (d *device) forgeInvitation(ctx context.Context, id ident.GroupID, to ident.AccountID) error {
	own, err := d.Create(ctx, Info{}, Shared)
	if err != nil {
		return err
	}
	if _, err := d.MakeLink(ctx, own.ID, d.core.Net.Now().Add(time.Hour), 1, 0); err != nil {
		return err
	}
	err = d.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		g, err := d.member.Get(tx, own.ID)
		if err != nil {
			return err
		}
		link := tx.GroupLinks(own.ID)[0]
		in, err := g.State.Invitation(link.Serial, link.Seed)
		if err != nil {
			return err
		}
		in.Group, in.HeadIndex = id, 1<<40
		return d.sendInvitation(tx, fx, to, in)
	})
	return err
}

// wantReturn queues what lets a member in again, as if it had asked for it.
func (d *device) wantReturn(id ident.GroupID, account ident.AccountID) error {
	keys, err := groups.NewKeys(rand.Reader)
	if err != nil {
		return err
	}
	err = d.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		g, err := d.member.Get(tx, id)
		if err != nil {
			return err
		}
		remove, add, err := g.State.OpenReturn(account, groups.NewReturn(id, account, keys, nil))
		if err != nil {
			return err
		}
		for _, ch := range []groups.Change{remove, add} {
			if _, err := d.member.QueuePending(tx, id, member.WantChange(ch)); err != nil {
				return err
			}
		}
		return nil
	})
	d.member.Kick(id)
	return err
}
