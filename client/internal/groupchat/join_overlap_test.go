package groupchat

import (
	"context"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

// lateCommits pushes each commit a second late, so that direct messages overtake it.
type lateCommits struct{ core.Network }

func (n lateCommits) Subscribe(ctx context.Context, mailbox ident.MailboxID, build func() []byte,
	sign core.SignFunc, take func(envelope.Envelope) error) error {
	return n.Network.Subscribe(ctx, mailbox, build, sign, func(e envelope.Envelope) error {
		if e.Namespace == envelope.GroupLog {
			select {
			case <-time.After(time.Second):
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		return take(e)
	})
}

// refusedAfterRecovery returns an admin, and a recovered account that was removed while it asked to rejoin.
func refusedAfterRecovery(t *testing.T, m *clustertest.Mailboxes) (alice, bob *device, id ident.GroupID) {
	t.Helper()
	all, id := band(t, m, 2)
	alice = all[0]
	all[1].cfg.wrap = func(n core.Network) core.Network { return lateCommits{n} }
	bob = all[1].recoverAccount(t, id)
	time.Sleep(time.Minute)
	ok(t, "remove", alice.Remove(patient(t), id, Remove, bob.id()))
	bob.in(t, id, "it is removed", status(Removed))
	time.Sleep(time.Minute)
	return alice, bob, id
}

func TestJoinByLinkSucceedsWhenAWelcomeOvertakesTheAdmission(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice, bob, id := refusedAfterRecovery(t, m)
		bob.join(t, alice.link(t, id, 1, 0))
		bob.in(t, id, "it has joined", status(Joined))
		time.Sleep(time.Minute)
		if g := alice.in(t, id, "the account is a member", isMember(bob.id())); len(g.Pending) > 0 {
			t.Errorf("the admin has the requests %+v, want none", g.Pending)
		}
	})
}
