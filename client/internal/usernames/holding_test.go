package usernames

import (
	"bytes"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/secrets"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

func newKeyring(t *testing.T) *core.Keyring {
	t.Helper()
	root := account.NewRoot(private.KeyOf([32]byte{1}))
	state, err := account.Create(rand.NewChaCha8([32]byte{}), root, ident.ClusterID{1}, "phone", time.Unix(1_800_000_000, 0), nil)
	if err != nil {
		t.Fatal(err)
	}
	file := secrets.New(filepath.Join(t.TempDir(), "secrets"), private.KeyOf([32]byte{2}))
	if err := file.Replace(state.Marshal()); err != nil {
		t.Fatal(err)
	}
	keys, err := core.LoadKeyring(file)
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

func TestOldestKeyOfANameGivesWay(t *testing.T) {
	n := &Names{core: &core.Core{Keys: newKeyring(t)}}
	var h Holding
	var all []authority
	for i := range maxKeys + 2 {
		n.addKey(&h, bytes.Repeat([]byte{byte(i)}, private.Size))
		all = append(all, *h.newest())
	}
	if !slices.Equal(h.keys, all[2:]) {
		t.Errorf("got %d keys from number %d on, want the newest %d", len(h.keys), h.keys[0].number(), maxKeys)
	}
	if got := h.newest().number(); got != maxKeys+1 {
		t.Errorf("the newest key has number %d, want %d", got, maxKeys+1)
	}
}
