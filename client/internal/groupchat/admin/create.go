package admin

import (
	"context"
	"crypto/rand"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/groupchat/view"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

// Create creates a group with this account as its only admin. It returns when a quorum has the group on disk.
// It needs Run. Errors: Invalid (limits of Info, the form), Denied (this device was revoked), Unavailable.
func (c *Admin) Create(ctx context.Context, info member.Info, form member.Form) (out view.View, err error) {
	if err := checkInfo(&info); err != nil {
		return out, err
	}
	kind, err := form.InLog()
	if err != nil {
		return out, err
	}
	if err := c.Core.Keys.CheckActive("create group"); err != nil {
		return out, err
	}
	if err := c.Core.WaitOnline(ctx); err != nil {
		return out, err
	}
	genesis, err := groups.NewGenesis(rand.Reader)
	if err != nil {
		return out, err
	}
	defer genesis.Wipe()
	first := applyInfo(&info, groups.Info{})
	err = c.Found(ctx, genesis, first, kind, func(tx *store.Tx, _ *core.Effects, g *member.Group) error {
		out = c.viewer.ViewOf(tx, g)
		return nil
	})
	if err != nil {
		return view.View{}, err
	}
	return out, nil
}

// Found stores a new group, and runs then in the transaction that enters it.
func (c *Admin) Found(ctx context.Context, genesis *groups.Genesis, info groups.Info, form groups.Form,
	then func(*store.Tx, *core.Effects, *member.Group) error) error {
	id, key := genesis.Group(), genesis.MailboxKey(c.Core.Cluster.ID)
	keys, err := groups.NewKeys(rand.Reader)
	if err != nil {
		return err
	}
	credential, err := c.Credential(id, keys.SignPublic())
	if err != nil {
		return err
	}
	s, p, err := groups.Create(rand.Reader, c.Core.Net.Now(), genesis, c.Core.Cluster.ID, c.Core.Me, keys,
		credential, info, form)
	if err != nil {
		return err
	}
	mailbox := ident.MailboxID(key.Public())
	commit := envelope.Store{Namespace: envelope.GroupLog, IfHead: new(envelope.Seq), Body: p.Commit}
	c.Core.Admit(mailbox, &commit)
	r := &envelope.Request{Mailbox: mailbox,
		Ops: []envelope.Op{envelope.SetAuthority{Change: envelope.Genesis, Key: p.Admin,
			Flags: envelope.NoRecover}}}
	r.Ops = append(append(r.Ops, member.Stage(p, 0, len(p.Slots))...), commit)
	at := len(r.Ops) - 1
	r.Ops = append(r.Ops, p.Ops...)
	resp, _, err := c.Core.Request(ctx, core.PurposeInbox, r, key)
	if err != nil {
		return err
	}
	c.Core.Warm(core.PurposeSend, mailbox) // a first message usually follows
	slot, _, err := s.Needs(p.Commit)
	if err != nil {
		return err
	}
	if err := s.Apply(c.Core.Net.Now(), p.Commit, p.Find(slot)); err != nil {
		return err
	}
	seq := resp.Results[at].Seq
	return c.Core.Update(func(tx *store.Tx, fx *core.Effects) error {
		seed := genesis.Seed().Reveal()
		c.Core.AddJournal(tx, 1, seed[:], r)
		if c.Core.Keys.ManyDevices() {
			c.Core.ShareJournalOf(tx, fx, mailbox)
		}
		g, err := c.GetOrNew(tx, id)
		if err != nil {
			return err
		}
		if err := c.Enter(tx, fx, g, s, member.Placed{Cursor: seq, HeadSeq: seq, Active: resp.Clock}); err != nil {
			return err
		}
		c.Keep(tx, g, envelope.Envelope{Seq: seq, StoredAt: resp.Clock, Body: p.Commit}, 0, nil)
		c.AnnounceKeys(tx, g)
		member.MarkerQuiet.Set(tx, id, store.Held)
		return then(tx, fx, g)
	})
}
