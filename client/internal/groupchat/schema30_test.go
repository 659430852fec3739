package groupchat

import (
	"crypto/rand"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/profile"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// asSchema27 replaces a group's record by what the store's migration makes of a row of release 0.4, and restarts the
// device. markers holds JSON members.
func (d *device) asSchema27(t *testing.T, id ident.GroupID, status string, invitation, keys, request []byte, past int,
	markers string) *device {
	t.Helper()
	d.stop()
	p, err := profile.Open(d.cfg.dir, "")
	ok(t, "open profile", err)
	ring, err := core.LoadKeyring(p.Secrets)
	ok(t, "load keys", err)
	k, err := d.cfg.core(p, ring.Account(), ring)
	ok(t, "make core", err)
	ok(t, "write row", k.Update(func(tx *store.Tx, _ *core.Effects) error {
		saveOldRow(tx, id, status, invitation, keys, request, past, markers)
		return tx.Err()
	}))
	ok(t, "close profile", p.Close())
	return d.cfg.open(t)
}

func saveOldRow(tx *store.Tx, id ident.GroupID, status string, invitation, keys, request []byte, past int, markers string) {
	g, _ := tx.Group(id)
	g.ID, g.Name = id, "walkers"
	g.Membership = fmt.Appendf(nil, `{"Status":%q,"Invitation":"%X","Keys":"%X","Request":"%X","Asked":0,"Past":%d,`+
		`"Cause":"","Markers":{%s}}`, status, invitation, keys, request, past, markers)
	tx.SaveGroup(&g)
}

func marker(kind string, note []byte) string {
	return fmt.Sprintf(`%q:{"Due":0,"Note":"%X"}`, kind, note)
}

// personalInvitation invites a stranger and returns what it has received.
func (d *device) personalInvitation(t *testing.T, id ident.GroupID, guest *device) (secret []byte) {
	t.Helper()
	d.add(t, id, guest)
	guest.in(t, id, "invited", status(Invited))
	ok(t, "read", guest.core.View(func(tx *store.Tx) error {
		g, err := guest.member.Get(tx, id)
		secret = g.View.Offer.Secret
		return err
	}))
	return secret
}

// oldRequest returns a link's invitation, and the keys and request of a join with it.
func (d *device) oldRequest(t *testing.T, link Link) (invitation, keys, request []byte) {
	t.Helper()
	invitation, err := d.linkInvitation(patient(t), link.Link)
	ok(t, "fetch link", err)
	k, err := groups.NewKeys(rand.Reader)
	ok(t, "make keys", err)
	in, err := groups.DecodeInvitation(invitation)
	ok(t, "decode invitation", err)
	credential, err := d.member.Credential(in.Group, k.SignPublic())
	ok(t, "vouch", err)
	request, err = in.Request(d.id(), k, credential)
	ok(t, "make request", err)
	return invitation, k.Marshal(), request
}

func TestMembershipsOfEarlierProfilesContinue(t *testing.T) {
	for name, story := range map[string]func(t *testing.T, alice, bob *device, id ident.GroupID){
		"an invitation": func(t *testing.T, alice, bob *device, id ident.GroupID) {
			bob = bob.asSchema27(t, id, "invited", alice.personalInvitation(t, id, bob), nil, nil, 0, "")
			ok(t, "accept", bob.Accept(patient(t), id))
			bob.in(t, id, "joined", status(Joined))
		},
		"a request that was granted": func(t *testing.T, alice, bob *device, id ident.GroupID) {
			invitation, keys, request := bob.oldRequest(t, alice.link(t, id, 1, 0))
			bob.storeOldRequest(t, invitation, request)
			alice.in(t, id, "admitted", members(2))
			bob.asSchema27(t, id, "waiting", invitation, keys, request, 0, "").in(t, id, "joined", status(Joined))
		},
		"a canceled request that was granted": func(t *testing.T, alice, bob *device, id ident.GroupID) {
			invitation, keys, request := bob.oldRequest(t, alice.link(t, id, 1, 0))
			bob.storeOldRequest(t, invitation, request)
			alice.in(t, id, "admitted", members(2))
			bob.asSchema27(t, id, "declined", invitation, keys, request, 0, "").in(t, id, "left", status(Left))
			alice.in(t, id, "left", members(1))
		},
		"a failing link with an invitation in reserve": func(t *testing.T, alice, bob *device, id ident.GroupID) {
			link := alice.link(t, id, 1, 0)
			invitation, keys, request := bob.oldRequest(t, link)
			reserve := append(devicesync.Uint(258), alice.personalInvitation(t, id, bob)...)
			ok(t, "close link", alice.RevokeLink(patient(t), id, link.Serial))
			bob = bob.asSchema27(t, id, "waiting", invitation, keys, request, 0, marker("reserve", reserve))
			bob.isTold(t, "cannot join")
			ok(t, "accept", bob.Accept(patient(t), id))
			bob.in(t, id, "joined", status(Joined))
		},
		"a join that only the log knows": func(t *testing.T, _, bob *device, id ident.GroupID) {
			bob = bob.asSchema27(t, id, "returning", nil, nil, nil, 0, marker("found", devicesync.Uint(258)))
			bob.in(t, id, "it asks the admins", func(g View) bool { return g.Status == Returning && g.Warning != "" })
			bob.core.View(func(tx *store.Tx) error {
				if s, _ := bob.standing(tx, id); s.Joined != 258 {
					t.Errorf("got the standing %+v, want commit 258", s)
				}
				return nil
			})
		},
		"a refused rejoin": func(t *testing.T, alice, bob *device, id ident.GroupID) {
			approve(t, alice, bob)
			alice.let(t, id, bob)
			bob.loseGroup(id)
			bob = bob.asSchema27(t, id, "removed", nil, nil, nil, 0, marker("stay", devicesync.Uint(3)))
			time.Sleep(time.Hour)
			bob.in(t, id, "it does not ask again", status(Removed))
		},
		"a removal": func(t *testing.T, alice, bob *device, id ident.GroupID) {
			old := alice.link(t, id, 1, 0)
			bob = bob.asSchema27(t, id, "removed", nil, nil, nil, 9, marker("stay", devicesync.Uint(3)))
			if _, err := bob.JoinLink(patient(t), old.Link); !errors.Is(err, fault.Denied) {
				t.Errorf("an older link: got %v, want denied", err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(t *testing.T, m *clustertest.Mailboxes) {
				alice, bob := create(t, m), create(t, m)
				story(t, alice, bob, alice.group(t, "walkers").ID)
			})
		})
	}
}

// A group's worker starts beside the scheduler, which converts the rows, and can be the first to settle a group.
func TestJoinThatFailsBeforeItsRowIsConvertedIsReported(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice, bob := create(t, m), create(t, m)
		id := alice.group(t, "walkers").ID
		invitation, keys, request := bob.oldRequest(t, alice.link(t, id, 1, 0))
		ok(t, "fail the join", bob.core.Update(func(tx *store.Tx, fx *core.Effects) error {
			saveOldRow(tx, id, "waiting", invitation, keys, request, 0, "")
			g, err := bob.member.Get(tx, id)
			if err != nil {
				return err
			}
			g.Record.Fail(g.View.Attempt.Invitation.ID, "the link has expired")
			return bob.member.Settle(tx, fx, g)
		}))
		bob.isTold(t, "cannot join: the link has expired")
	})
}

func (d *device) storeOldRequest(t *testing.T, invitation, request []byte) {
	t.Helper()
	in, err := groups.DecodeInvitation(invitation)
	ok(t, "decode invitation", err)
	put := envelope.Store{Namespace: envelope.GroupAsk, TTL: d.core.KeepTTL(), Body: request}
	_, _, err = d.member.Request(patient(t), in.Group, member.SeedKey{Seed: in.RequestSigner()}, put)
	ok(t, "store request", err)
}
