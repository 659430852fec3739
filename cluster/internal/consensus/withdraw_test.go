package consensus

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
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
				select {
				case err := <-lead.fatal:
					if !errors.Is(err, ErrWithdrawn) {
						t.Fatalf("OnFatal got %v, want %v", err, ErrWithdrawn)
					}
				case <-time.After(distrustFor):
					t.Fatal("the leader did not withdraw the entry")
				}
				lead.crash()
				lead.start()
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

// An entry of an earlier term may be committed without its replica knowing, so it is never withdrawn.
func TestEntriesOfEarlierTermsAreNotWithdrawn(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, func(cfg *Config) { cfg.Validator = objector{fault.Denied} })
		c.propose("first")
		c.converge("first")
		lead := c.leader()
		down := others(c, lead)[0]
		down.crash()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := lead.group.Propose(ctx, []byte("never")); err == nil {
			t.Fatal("the entry was committed")
		}
		last := lead.group.Stats().LastIndex
		lead.crash()
		lead.start()
		time.Sleep(3 * distrustFor)
		if lead.group.Fatal() != nil || lead.group.EntryDigest(last) == nil {
			t.Errorf("entry %d was withdrawn after a restart: %v", last, lead.group.Fatal())
		}
		down.start()
		time.Sleep(2 * distrustFor)
		c.propose("last")
		if got, want := c.converge("last"), []string{"first", "last"}; !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}
