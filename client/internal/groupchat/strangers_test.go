package groupchat

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"fmt"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestStrangersCannotFillTheListOfGroups(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		mallory := create(t, m)
		bob := create(t, m)
		made, err := mallory.makeUpGroups(patient(t), mallory.group(t, "bait").ID, bob.id(), 67)
		ok(t, "invite", err)
		bob.until(t, "what strangers may", func() bool {
			all, err := bob.All(t.Context())
			ok(t, "groups", err)
			_, err = bob.View(t.Context(), made[len(made)-1])
			return err == nil && len(all) == 64 && bob.conversations() == 64
		})
		ok(t, "end the workers of the others", bob.settled(patient(t), made, 64))
	})
}

// TestContactCannotPutSomebodyIntoAnyNumberOfGroups: what one contact may do without a word of the user has
// an end, and so has what waits for one.
func TestContactCannotPutSomebodyIntoAnyNumberOfGroups(t *testing.T) {
	const maxDrawn, maxWaiting = 16, 64
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		mallory, bob := create(t, m), create(t, m)
		approve(t, mallory, bob)
		made, err := mallory.makeUpGroups(patient(t), mallory.group(t, "bait").ID, bob.id(),
			maxDrawn+maxWaiting+3)
		ok(t, "invite", err)
		bob.in(t, made[len(made)-1], "the last invitation waits", status(Invited))
		wait := 0
		all, err := bob.All(t.Context())
		ok(t, "groups", err)
		for _, g := range all {
			if g.Status == Invited {
				wait++
			}
		}
		if answered := len(all) - wait; answered != maxDrawn || wait != maxWaiting {
			t.Errorf("of %d invitations of a contact %d were answered and %d wait, want %d and %d", len(made),
				answered, wait, maxDrawn, maxWaiting)
		}
		// Somebody else's go on as ever.
		alice := create(t, m)
		approve(t, alice, bob)
		alice.let(t, alice.group(t, "band").ID, bob)
	})
}

// conversations counts what a list of conversations shows.
func (d *device) conversations() int {
	listed := map[string]bool{}
	d.core.View(func(tx *store.Tx) error {
		for id := range tx.ConversationTimes() {
			if _, has := tx.Conversation(id, 0, 1); has {
				listed[id] = true
			}
		}
		for _, id := range tx.GroupIDs() {
			if d.IsOpen(tx, id) {
				listed[id.String()] = true
			}
		}
		return nil
	})
	return len(listed)
}

// makeUpGroups invites an account to n groups that do not exist.
func (d *device) makeUpGroups(ctx context.Context, own ident.GroupID, to ident.AccountID,
	n int) (out []ident.GroupID, err error) {
	if _, err := d.MakeLink(ctx, own, d.core.Net.Now().Add(time.Hour), 1, 0); err != nil {
		return nil, err
	}
	for range n {
		err := d.core.Update(func(tx *store.Tx, fx *core.Effects) error {
			g, err := d.member.Get(tx, own)
			if err != nil {
				return err
			}
			link := tx.GroupLinks(own)[0]
			in, err := g.State.Invitation(link.Serial, link.Seed)
			if err != nil {
				return err
			}
			pub, _, err := ed25519.GenerateKey(rand.Reader)
			if err != nil {
				return err
			}
			copy(in.Group[1:], pub)
			out = append(out, in.Group)
			return d.sendInvitation(tx, fx, to, in)
		})
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// settled returns once n of the groups have a worker.
func (d *device) settled(ctx context.Context, ids []ident.GroupID, n int) error {
	for {
		moved := d.Moved.Watch()
		all := 0
		for _, id := range ids {
			if d.member.Running(id) != nil {
				all++
			}
		}
		if all == n {
			return nil
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return fmt.Errorf("%d groups have workers, want %d: %w", all, n, ctx.Err())
		}
	}
}
