package groupchat

import (
	"context"
	"crypto/rand"
	"slices"
	"testing"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

// spam is a message that waits to be stored, with the key to store it with.
type spam struct {
	group ident.GroupID
	key   seedKey
	put   envelope.Store
}

// spam seals a message of the own account.
func (d *device) spam(t testing.TB, id ident.GroupID) (s spam) {
	t.Helper()
	err := d.core.View(func(tx *store.Tx) error {
		out, err := d.sealGroup(tx, id, outgoing{ID: ident.MessageID{byte(d.core.NowMS())},
			SentAt: d.core.NowMS(), Body: []byte("spam")})
		s = spam{id, out.Write.(seedKey), envelope.Store{Namespace: envelope.GroupMail, TTL: 600,
			IfGeneration: &out.Generation, Body: out.Blob}}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// store stores it over a device's network.
func (s spam) store(ctx context.Context, by *device) error {
	_, _, err := by.request(ctx, s.group, s.key, s.put)
	return err
}

// pretend is store of other bytes, with a generation that may be the group's now.
func (s spam) pretend(ctx context.Context, by *device, generation ident.GroupGeneration) error {
	s.put.IfGeneration = &generation
	s.put.Body = append(slices.Clone(s.put.Body), rand.Text()...)
	return s.store(ctx, by)
}

// linkInvitation returns what a link leads to.
func (d *device) linkInvitation(ctx context.Context, text string) ([]byte, error) {
	link, err := groups.ParseLink(text)
	if err != nil {
		return nil, err
	}
	_, raw, err := d.fetchLink(ctx, link)
	return raw, err
}

// joinWith joins with what a link led to once.
func (d *device) joinWith(ctx context.Context, invitation []byte) (View, error) {
	in, err := groups.DecodeInvitation(invitation)
	if err != nil {
		return View{}, err
	}
	return d.joinBy(ctx, in)
}

// joinWithRubbish stores a join that no member can read, and returns what its key lets store. write is the
// group's write key, if the invitation does not bring it.
func (d *device) joinWithRubbish(ctx context.Context, t testing.TB, invitation []byte,
	write ...private.Key) spam {
	t.Helper()
	w, k, keys := d.knockAs(t, invitation, d.core.Me)
	in := k.in
	generation, err := w.storeRubbish(ctx, k, write...)
	ok(t, "store rubbish", err)
	s := spam{group: in.Group, key: seedKey{private.KeyOf([32]byte(keys.Marshal()[1:33]))}}
	s.put = envelope.Store{Namespace: envelope.GroupMail, TTL: 600, IfGeneration: &generation,
		Body: []byte("spam")}
	return s
}

// knockAs prepares a join by an invitation under an ID, with keys that were drawn for it.
func (d *device) knockAs(t testing.TB, invitation []byte, as ident.AccountID) (*worker, *joinAttempt,
	*groups.Keys) {
	t.Helper()
	in, err := groups.DecodeInvitation(invitation)
	if err != nil {
		t.Fatal(err)
	}
	keys, err := groups.NewKeys(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	w := &worker{c: d.Groups, id: in.Group}
	if w.mailbox, err = account.GroupMailboxOf(in.Group, d.core.Cluster.ID); err != nil {
		t.Fatal(err)
	}
	return w, &joinAttempt{selfJoin: new(selfJoin), in: in, ticket: in.DoorTicket(as, keys)}, keys
}

func (w *worker) storeRubbish(ctx context.Context, k *joinAttempt,
	with ...private.Key) (generation ident.GroupGeneration, err error) {
	if err := w.readJoinLog(ctx, k); err != nil {
		return 0, err
	}
	left := k.slots()
	slot, generation, err := w.nextJoinSlot(ctx, k, &left)
	if err != nil {
		return 0, err
	}
	p, write, err := k.shared.Join(rand.Reader, w.c.core.Net.Now(), w.c.core.Cluster.ID, k.ticket, k.in, nil,
		bodies(k.log), slot)
	if err != nil {
		return 0, err
	}
	commit, err := envelope.DecodeCommit(p.Commit)
	if err != nil {
		return 0, err
	}
	rand.Read(commit.Body)
	commit.Signature = append(with, write)[0].Signing().Sign(commit.SignedBytes(w.mailbox))
	head := k.log[len(k.log)-1].Seq
	put := envelope.Store{Namespace: envelope.GroupLog, IfHead: &head, Body: commit.Encode()}
	_, _, err = w.c.request(ctx, w.id, seedKey{write}, append([]envelope.Op{put}, p.Ops...)...)
	return generation, err
}

// isNoKey reports whether an error says that a key may do nothing any more.
func isNoKey(err error) bool {
	k := fault.KindOf(err)
	return k == fault.Stale || k == fault.Denied
}
