package groupchat

import (
	"context"
	"crypto/rand"
	"slices"
	"testing"

	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

// spam is a message that waits to be stored, with the key to store it with.
type spam struct {
	group ident.GroupID
	key   member.SeedKey
	put   envelope.Store
}

// spam seals a message of the own account.
func (d *device) spam(t testing.TB, id ident.GroupID) spam {
	t.Helper()
	s, err := d.seal(id, []byte("spam"))
	ok(t, "seal", err)
	return s
}

// seal encrypts any body with a member's current keys.
func (d *device) seal(id ident.GroupID, body []byte) (s spam, err error) {
	var message ident.MessageID
	rand.Read(message[:])
	err = d.core.View(func(tx *store.Tx) error {
		g, err := d.member.Get(tx, id)
		if err != nil {
			return err
		}
		if !g.Opens() {
			return fault.New(fault.Denied, "seal", "the device has no keys")
		}
		blob, err := g.State.SealSent(rand.Reader, d.core.Net.Now(), d.core.NowMS(), message, body)
		s = spam{id, member.SeedKey{Seed: g.State.WriteKey()}, envelope.Store{Namespace: envelope.GroupMail, TTL: 3600,
			IfGeneration: new(g.State.Generation()), Body: blob}}
		return err
	})
	return s, err
}

// store stores it over a device's network.
func (s spam) store(ctx context.Context, by *device) error {
	_, _, err := by.member.Request(ctx, s.group, s.key, s.put)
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
	_, raw, err := d.admin.FetchLink(ctx, link)
	return raw, err
}

// joinWith joins with what a link led to once.
func (d *device) joinWith(ctx context.Context, invitation []byte) (View, error) {
	in, err := groups.DecodeInvitation(invitation)
	if err != nil {
		return View{}, err
	}
	return d.Groups.join.JoinBy(ctx, in)
}

// joinWithRubbish stores a join that no member can read, and returns what its key lets store. write is the
// group's write key, if the invitation does not bring it.
func (d *device) joinWithRubbish(ctx context.Context, t testing.TB, invitation []byte,
	write ...private.Key) spam {
	t.Helper()
	k := d.knockAs(ctx, t, invitation, d.core.Me)
	p, key := k.propose(t, nil)
	commit, err := envelope.DecodeCommit(p.Commit)
	ok(t, "decode commit", err)
	rand.Read(commit.Body)
	commit.Signature = append(write, key)[0].Signing().Sign(commit.SignedBytes(k.mailbox))
	p.Commit = commit.Encode()
	k.store(ctx, t, p, key)
	s := spam{group: k.in.Group, key: member.SeedKey{Seed: private.KeyOf([32]byte(k.keys.Marshal()[1:33]))}}
	s.put = envelope.Store{Namespace: envelope.GroupMail, TTL: 600, IfGeneration: &commit.Generation,
		Body: []byte("spam")}
	return s
}

// isNoKey reports whether an error says that a key may do nothing any more.
func isNoKey(err error) bool {
	k := fault.KindOf(err)
	return k == fault.Stale || k == fault.Denied
}
