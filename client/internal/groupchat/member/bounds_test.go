package member

import (
	"crypto/rand"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/profile"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

// inTransaction calls f with the Engine of a new account that has no network.
func inTransaction(t *testing.T, f func(*Engine, *store.Tx)) {
	t.Helper()
	p, err := profile.Make(t.TempDir(), "")
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	k, err := p.NewCore(core.Config{})
	if err != nil {
		t.Fatal(err)
	}
	root := account.NewRoot(private.KeyOf([private.Size]byte{1}))
	state, err := account.Create(rand.Reader, root, ident.ClusterID{1}, "device", time.Now(), nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := k.SetKeys(state); err != nil {
		t.Fatal(err)
	}
	if err := k.View(func(tx *store.Tx) error {
		f(&Engine{Core: k}, tx)
		return nil
	}); err != nil {
		t.Fatal(err)
	}
}

func TestConversationSpansALimitedNumberOfTakeOvers(t *testing.T) {
	inTransaction(t, func(c *Engine, tx *store.Tx) {
		docs := c.Core.Docs(tx)
		ids := make([]ident.GroupID, maxSuccessors+2)
		for i := 1; i < len(ids); i++ {
			ids[i][1] = byte(i)
			if err := docs.Set(1, devicesync.GroupPredecessor, string(ids[i][:]), ids[i-1][:]); err != nil {
				t.Fatal(err)
			}
		}
		if first, _ := c.origin(tx, ids[maxSuccessors]); first != ids[0] {
			t.Errorf("at the limit: got the conversation of %s, want that of the first group", first)
		}
		if first, _ := c.origin(tx, ids[maxSuccessors+1]); first != ids[1] {
			t.Errorf("beyond the limit: got the conversation of %s, want that of the second group", first)
		}
		if got := c.Position(tx, ids[maxSuccessors+1], 1<<42); got >= 1<<53 {
			t.Errorf("got position %d, want one below 2^53", got)
		}
	})
}
