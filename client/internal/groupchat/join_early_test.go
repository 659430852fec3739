package groupchat

import (
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

func TestMessagesThatArriveDuringAJoinWaitForIt(t *testing.T) {
	for name, outcome := range map[string]error{
		"it succeeds": nil, "it is repeated": fault.New(fault.Unavailable, "store", "the swarm has no leader"),
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(t *testing.T, m *clustertest.Mailboxes) {
				alice := create(t, m)
				bob, net := refused(t, m)
				alice.approve(t, bob.id())
				bob.approve(t, alice.id())
				net.refuse(func(r *envelope.Request) error {
					if put, ok := r.Ops[0].(envelope.Store); !ok || put.Namespace != envelope.GroupLog {
						return nil
					}
					net.judge.Store(nil)
					time.Sleep(2 * time.Second)
					return outcome
				})
				id := alice.group(t, "tea").ID
				alice.add(t, id, bob)
				alice.say(t, id, "one")
				time.Sleep(time.Second)
				if got := bob.said(t, id); len(got) > 0 {
					t.Errorf("before the join: got %q, want no message", got)
				}
				time.Sleep(3 * time.Second) // too short for a comparison with another replica to repair a gap
				if got, want := bob.said(t, id), []string{"one"}; !slices.Equal(got, want) {
					t.Errorf("after the join: got %q, want %q", got, want)
				}
			})
		})
	}
}
