package consensus

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testenv"
)

// objector rejects the command "never" and the removal of any member, with errors of its kind.
type objector struct{ kind fault.Kind }

func (o objector) Commands(_ Offer, commands [][]byte) error {
	if slices.ContainsFunc(commands, func(c []byte) bool { return string(c) == "never" }) {
		return fault.New(o.kind, "check command", "is not accepted")
	}
	return nil
}

func (o objector) Members(_ Offer, had, want []Server) error {
	if len(want) < len(had) {
		return fault.New(o.kind, "check members", "one is missing")
	}
	return nil
}

func (objector) Snapshot(ident.NodeID, uint64, uint64) (*Sum, error) { return nil, nil }

// One voter is down, so the followers that reject an entry are no majority without the leader.
func TestRejectedEntryDoesNotStopTheGroup(t *testing.T) {
	command := func(ctx context.Context, g *Group, _ ServerID) error {
		_, err := g.Propose(ctx, []byte("never"))
		return err
	}
	removal := func(ctx context.Context, g *Group, id ServerID) error { return g.RemoveServer(ctx, id, 0) }
	for name, test := range map[string]struct {
		voters  int
		kind    fault.Kind
		propose func(context.Context, *Group, ServerID) error
	}{
		"an invalid command":                 {3, fault.Denied, command},
		"a command that cannot be validated": {3, fault.Unavailable, command},
		"the removal of a rebuilt replica":   {4, fault.Denied, removal},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testenv.Bubble(t, func(t *testing.T) {
				c := startCluster(t, test.voters, func(cfg *Config) { cfg.Validator = objector{test.kind} })
				c.propose("first")
				c.converge("first")
				lead := c.leader()
				down, follower := others(c, lead)[0], others(c, lead)[1]
				down.crash()
				live := others(c, down)
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				if err := test.propose(ctx, lead.group, follower.id); err == nil {
					t.Fatal("the entry was committed")
				}
				time.Sleep(2 * distrustFor)
				c.propose("last", live...)
				if got, want := c.converge("last", live...), []string{"first", "last"}; !slices.Equal(got, want) {
					t.Errorf("got %v, want %v", got, want)
				}
				if got, _, err := lead.group.Servers(); len(got) != test.voters {
					t.Errorf("got members %v, %v, want all %d", got, err, test.voters)
				}
			})
		})
	}
}

// A replica withdraws only entries that cannot have been committed.
func TestCommittedEntriesAreNotWithdrawn(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, nil)
		c.propose("first")
		c.converge("first")
		lead := c.leader()
		term, committed := lead.lastTerm(), lead.group.Stats().LastIndex
		for _, m := range others(c, lead) {
			m.crash()
		}
		if _, err := lead.group.Propose(t.Context(), []byte("stuck")); err == nil {
			t.Fatal("the entry was committed")
		}
		other := raft.ServerID(others(c, lead)[0].id.String())
		grants := func(index uint64) bool { return lead.group.withdrawsFor(other, Position{term, index}) }
		if grants(committed) {
			t.Error("a recent entry is withdrawn")
		}
		time.Sleep(withdrawAfter)
		if !grants(committed) {
			t.Error("the uncommitted entry is not withdrawn")
		}
		if lead.group.withdrawsFor("stranger", Position{term, committed}) {
			t.Error("an entry is withdrawn for a candidate that is no voter")
		}
		if grants(committed - 1) {
			t.Error("a committed entry is withdrawn")
		}
		// Another leader that has the entry may commit it by counting this replica's copy.
		if err := lead.group.validateLeader(other, term+1); err != nil {
			t.Fatal(err)
		}
		if grants(committed) {
			t.Error("an entry is withdrawn after the replica has followed another leader")
		}
	})
}
