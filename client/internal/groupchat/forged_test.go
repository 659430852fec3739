package groupchat

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// TestImpostorIsRemoved: who comes in with a link under another account's ID does not stay, and the account
// itself is not kept out.
func TestImpostorIsRemoved(t *testing.T) {
	for name, later := range map[string]uint32{"of the account's generation": 0, "of one to come": 3} {
		t.Run(name, func(t *testing.T) {
			play(t, func(t *testing.T, m *clustertest.Mailboxes) {
				alice := create(t, m)
				bob := create(t, m)
				carol := create(t, m)
				mallory := create(t, m)
				id, link := alice.open(t, "open evening", 5)
				bob.walkIn(t, link)
				alice.in(t, id, "Bob is in", members(2))
				alice.stop() // what she finds out has to survive that
				mallory.joinAs(patient(t), t, link.Link, carol.id(), later)
				bob.in(t, id, "the impostor is in", members(3))
				alice = alice.reopen(t)
				for _, d := range []*device{alice, bob} {
					g := d.in(t, id, "the impostor is out", func(g View) bool {
						return members(2)(g) &&
							g.Generation > 1
					})
					if len(g.Banned) > 0 {
						t.Errorf("%v are banned, want nobody", g.Banned)
					}
				}
				p, err := bob.people.Lookup(carol.id())
				ok(t, "look up Carol", err)
				if p.NameAt > 1 { // the time of a provisional name
					t.Errorf("the impostor's profile was accepted: Carol is named %q", p.Name)
				}
				bob.say(t, id, "after it")
				alice.message(t, "after it")
				for _, m := range alice.messages(t, id) {
					if m.Sender == carol.id() && m.Text == "it is me" {
						t.Errorf("%q is shown as Carol's", m.Text)
					}
				}
				again, err := alice.MakeLink(patient(t), id, link.Expires, 1, 0)
				ok(t, "link", err)
				carol.walkIn(t, again)
				alice.in(t, id, "Carol herself is in", members(3))
			})
		})
	}
}

// joinAs comes in with a link under the ID of another account, with a credential that is forged, and writes a
// message.
func (d *device) joinAs(ctx context.Context, t testing.TB, text string, as ident.AccountID,
	generation uint32) {
	t.Helper()
	invitation, err := d.linkInvitation(ctx, text)
	if err != nil {
		t.Fatal(err)
	}
	k := d.knockAs(ctx, t, invitation, as)
	credential, err := d.member.Credential(k.in.Group, k.keys.SignPublic())
	ok(t, "vouch", err)
	credential[4] += byte(generation) // of the account's generation that it names
	p, write := k.propose(t, credential)
	k.store(ctx, t, p, write)
	s, err := groups.Enter(d.core.Net.Now(), d.core.Cluster.ID, k.ticket, k.in, append(member.Bodies(k.log), p.Commit), k.slot)
	ok(t, "join as somebody else", err)
	body, err := proto.Marshal(&bodyv1.Body{Kind: &bodyv1.Body_Text{Text: &bodyv1.Text{Text: "it is me"}},
		Profile: &bodyv1.Profile{Name: "Impostor", ChangedAt: time.Now().UnixMilli()}})
	if err != nil {
		t.Fatal(err)
	}
	blob, err := s.SealSent(rand.Reader, d.core.Net.Now(), d.core.NowMS(), ident.MessageID{9}, body)
	if err != nil {
		t.Fatal(err)
	}
	g := s.Generation()
	_, _, err = d.member.Request(ctx, k.in.Group, member.SeedKey{Seed: s.WriteKey()},
		envelope.Store{Namespace: envelope.GroupMail, TTL: 600, IfGeneration: &g, Body: blob})
	if err != nil && !errors.Is(err, fault.Stale) { // removed already
		t.Fatal(err)
	}
}

func TestWithheldCertificatesRemoveNoMember(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		net := new(withholding)
		cfg := configure(t, m)
		cfg.wrap = func(inner core.Network) core.Network {
			net.Network = inner
			return net
		}
		alice, bob := createWith(t, cfg), create(t, m)
		id, link := alice.open(t, "club", 5)
		synctest.Wait()
		ok(t, "read Bob's first certificate", alice.people.Fetch(patient(t), bob.id(), 0))
		bob.renew(t)
		bob.renew(t)

		net.on.Store(true)
		bob.walkIn(t, link)
		time.Sleep(time.Minute)
		net.on.Store(false)
		time.Sleep(5 * time.Minute)

		ok(t, "read group", alice.core.View(func(tx *store.Tx) error {
			g, err := alice.member.Get(tx, id)
			if err != nil {
				return err
			}
			member := g.State.Member(bob.id())
			if member == nil {
				return errors.New("the member was removed")
			}
			if good, _ := tx.GroupVouched(id, bob.id(), member.Joined); !good {
				t.Error("got an unverified member, want it verified once the certificates are served")
			}
			return tx.Err()
		}))
	})
}

// withholding is a network on which the first replica can omit all certificates. The others answer correctly.
type withholding struct {
	core.Network
	on atomic.Bool
}

func (n *withholding) Do(ctx context.Context, purpose string, m ident.MailboxID, b []byte,
	sign core.SignFunc) (*envelope.Response, ident.Path, error) {
	resp, path, err := n.Network.Do(ctx, purpose, m, b, sign)
	if err != nil || !n.on.Load() {
		return resp, path, err
	}
	for i := range resp.Results {
		r := &resp.Results[i]
		r.Envelopes = slices.DeleteFunc(r.Envelopes,
			func(e envelope.Envelope) bool { return e.Namespace == envelope.Certs })
	}
	return resp, path, nil
}
