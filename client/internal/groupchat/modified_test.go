package groupchat

import (
	"context"
	"crypto/rand"
	"slices"
	"testing"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// These helpers act as a modified client can, without the checks of the commands.

// state returns a copy of a member's state.
func (d *device) state(t testing.TB, id ident.GroupID) (s *groups.State) {
	t.Helper()
	ok(t, "read state", d.core.View(func(tx *store.Tx) error {
		g, err := d.member.Get(tx, id)
		if err == nil {
			s = g.State.Clone()
		}
		return err
	}))
	return s
}

// standing reads the groups document. It must run inside a transaction.
func (d *device) standing(tx *store.Tx, id ident.GroupID) (devicesync.Standing, bool) {
	b, _ := d.core.Docs(tx).Get(devicesync.GroupStanding, string(id[:]))
	return devicesync.UnpackStanding(b)
}

// commitAll queues changes in one transaction, and waits until they are in the log.
func (d *device) commitAll(t testing.TB, id ident.GroupID, changes ...groups.Change) {
	t.Helper()
	var rows []int64
	ok(t, "queue changes", d.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		for _, ch := range changes {
			n, err := d.member.QueuePending(tx, id, member.WantChange(ch))
			if err != nil {
				return err
			}
			rows = append(rows, n)
		}
		return nil
	}))
	d.member.Kick(id)
	for _, n := range rows {
		ok(t, "commit", d.member.WaitChange(patient(t), id, n))
	}
}

// sendInvitation queues any invitation for an account.
func (d *device) sendInvitation(tx *store.Tx, fx *core.Effects, to ident.AccountID, in *groups.Invitation) error {
	fx.Kick(to)
	return d.member.SendControl(tx, to, &bodyv1.Body{Kind: &bodyv1.Body_GroupInvitation{
		GroupInvitation: &bodyv1.GroupInvitation{GroupId: in.Group[:], Name: in.Name, Invitation: in.Encode()}}})
}

// A knock is a self-join under any ID, with keys that were drawn for it.
type knock struct {
	by      *device
	in      *groups.Invitation
	keys    *groups.Keys
	ticket  *groups.EntryKeys
	mailbox ident.MailboxID
	log     []envelope.Envelope
	slot    []byte // the invitation's newest
}

func (d *device) knockAs(ctx context.Context, t testing.TB, invitation []byte, as ident.AccountID) *knock {
	t.Helper()
	in, err := groups.DecodeInvitation(invitation)
	ok(t, "decode invitation", err)
	keys, err := groups.NewKeys(rand.Reader)
	ok(t, "make keys", err)
	w, err := d.member.Mailbox(in.Group)
	ok(t, "find mailbox", err)
	k := &knock{by: d, in: in, keys: keys, ticket: in.DoorKeys(as, keys), mailbox: w.ID}
	key := member.SeedKey{Seed: in.ReadKey()}
	k.log, err = w.FetchLog(ctx, key, 0, 0)
	ok(t, "read log", err)
	for _, e := range slices.Backward(k.log) {
		if at, has := k.ticket.Locator(e.Body); has && k.slot == nil {
			k.slot, err = w.FetchSlot(ctx, key, at)
			ok(t, "fetch slot", err)
		}
	}
	return k
}

// propose returns the commit of the join, and the key that may store it.
func (k *knock) propose(t testing.TB, credential []byte) (*groups.Proposal, private.Key) {
	t.Helper()
	p, write, err := new(groups.Shared).Join(rand.Reader, k.by.core.Net.Now(), k.by.core.Cluster.ID, k.ticket, k.in,
		credential, member.Bodies(k.log), k.slot)
	ok(t, "propose join", err)
	return p, write
}

func (k *knock) store(ctx context.Context, t testing.TB, p *groups.Proposal, write private.Key) {
	t.Helper()
	put := envelope.Store{Namespace: envelope.GroupLog, IfHead: &k.log[len(k.log)-1].Seq, Body: p.Commit}
	_, _, err := k.by.member.Request(ctx, k.in.Group, member.SeedKey{Seed: write}, append([]envelope.Op{put}, p.Ops...)...)
	ok(t, "store join", err)
}
