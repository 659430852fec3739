package groupchat

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

func TestLogWithoutAnEndIsNotRead(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice := create(t, m)
		cfg := configure(t, m)
		cfg.pace.GroupLog = 2_000 // the two commits have more
		bob := createWith(t, cfg)
		approve(t, alice, bob)
		id := alice.group(t, "walkers").ID
		alice.add(t, id, bob)
		bob.in(t, id, "the log is too long", func(g View) bool {
			return g.Status == Waiting && strings.Contains(g.Warning, "the log exceeds")
		})
		if err := bob.readLog(patient(t), id); !errors.Is(err, fault.Corrupt) {
			t.Errorf("read the log: got %v, want corrupt", err)
		}
	})
}

// readLog reads the log of a group that this account asked to join.
func (d *device) readLog(ctx context.Context, id ident.GroupID) error {
	var in *groups.Invitation
	err := d.core.View(func(tx *store.Tx) error {
		g, err := d.member.Get(tx, id)
		if err == nil {
			in = g.Invitation()
		}
		return err
	})
	if err != nil {
		return err
	}
	_, err = d.member.Running(id).FetchLog(ctx, member.SeedKey{Seed: in.ReadKey()}, 0, 0)
	return err
}
