package groupchat

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

// decryptable returns the texts of all messages on the nodes that the device's keys decrypt, shown or not.
func (d *device) decryptable(t *testing.T, id ident.GroupID) (texts []string) {
	t.Helper()
	mailbox, err := account.GroupMailboxOf(id, d.core.Cluster.ID)
	ok(t, "find mailbox", err)
	stored := d.cfg.mailboxes.Held(mailbox, envelope.GroupMail)
	ok(t, "decrypt", d.core.View(func(tx *store.Tx) error {
		g, err := d.member.Get(tx, id)
		if err != nil {
			return err
		}
		for _, e := range stored {
			m, err := g.State.Open(e.Body)
			if err != nil {
				continue
			}
			if body, _ := content.DecodeBody(m.Body); body.GetText() != nil {
				texts = append(texts, body.GetText().GetText())
			}
		}
		return nil
	}))
	return texts
}

func TestNewMemberCannotDecryptEarlierMessagesOfTheDay(t *testing.T) {
	ways := map[string]func(t *testing.T, id ident.GroupID, admin, who *device){
		"invitation": func(t *testing.T, id ident.GroupID, admin, who *device) { admin.add(t, id, who) },
		"link": func(t *testing.T, id ident.GroupID, admin, who *device) {
			who.join(t, admin.link(t, id, 1, 0))
		},
	}
	for _, form := range []Form{Shared, OwnKeys, Public} {
		for way, admit := range ways {
			t.Run(string(form)+"/"+way, func(t *testing.T) {
				play(t, func(t *testing.T, m *clustertest.Mailboxes) {
					all := friends(t, m, 2)
					alice, bob := all[0], all[1]
					id := alice.groupOf(t, "band", form).ID
					for _, stay := range []string{"first", "second"} {
						alice.say(t, id, "before the "+stay)
						admit(t, id, alice, bob)
						bob.in(t, id, "joined", status(Joined))
						alice.in(t, id, "two members", members(2))
						alice.say(t, id, stay)
						bob.message(t, stay)
						if got := bob.decryptable(t, id); !slices.Equal(got, []string{stay}) {
							t.Errorf("%s membership decrypts %q, want only %q", stay, got, stay)
						}
						ok(t, "remove", alice.Remove(patient(t), id, Remove, bob.id()))
						bob.in(t, id, "removed", status(Removed))
					}
				})
			})
		}
	}
}

// The admin's device learns of the message only after the change was queued.
func TestAdmissionCoversMessagesThatTheAdminHasNotRead(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all := friends(t, m, 3)
		alice, bob, carol := all[0], all[1], all[2]
		line := &slowPushes{}
		alice.cfg.wrap = line.wrap
		alice = alice.reopen(t)
		id := alice.group(t, "band").ID
		alice.let(t, id, bob)
		line.delay.Store(int64(time.Second))
		bob.say(t, id, "before")
		alice.let(t, id, carol)
		if got := carol.decryptable(t, id); len(got) > 0 {
			t.Errorf("the new member decrypts %q, want nothing", got)
		}
	})
}

func TestAdmissionToAQuietGroupStartsNoGeneration(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all := friends(t, m, 3)
		id := all[0].group(t, "band").ID
		all[0].let(t, id, all[1])
		all[0].let(t, id, all[2])
		if g := all[0].in(t, id, "three members", members(3)); g.Generation != 1 {
			t.Errorf("got generation %d, want 1", g.Generation)
		}
	})
}

func TestGuestReadsFromItsInvitationAcrossGenerations(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all := friends(t, m, 3)
		alice, bob, carol := all[0], all[1], all[2]
		bob.stop()
		id := alice.group(t, "band").ID
		alice.say(t, id, "before")
		alice.add(t, id, bob)
		alice.say(t, id, "one")
		alice.let(t, id, carol)
		alice.say(t, id, "two")
		time.Sleep(49 * time.Hour)
		alice.say(t, id, "three")
		alice.generations(t, id, 1)
		alice.say(t, id, "four")
		bob = bob.reopen(t)
		bob.message(t, "four")
		want := []string{"one", "two", "three", "four"}
		if got := bob.said(t, id); !slices.Equal(got, want) {
			t.Errorf("shows %q, want %q", got, want)
		}
		if got := bob.decryptable(t, id); !slices.Equal(got, want) {
			t.Errorf("decrypts %q, want %q", got, want)
		}
	})
}

// slowPushes delays the envelopes of a device's subscriptions.
type slowPushes struct {
	core.Network
	delay atomic.Int64
}

func (n *slowPushes) wrap(inner core.Network) core.Network {
	n.Network = inner
	return n
}

func (n *slowPushes) Subscribe(ctx context.Context, mailbox ident.MailboxID, build func() []byte,
	sign core.SignFunc, take func(envelope.Envelope) error) error {
	return n.Network.Subscribe(ctx, mailbox, build, sign, func(e envelope.Envelope) error {
		time.Sleep(time.Duration(n.delay.Load()))
		return take(e)
	})
}
