package backups

import (
	"context"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
)

// A slot needs the account's data key as well as its device's key. Each object has a random key, so a copy of a profile
// that misses a renewal reads no later object, and only the record has to be stored again.

// behind reports whether the record's slots need an older data key than the newest.
func (b *Backups) behind(s *state) (is bool) {
	b.core.Keys.Read(func(keys *account.State) { is = s.DataKey != 0 && s.DataKey < keys.VaultGen() })
	return is
}

// AllowRenewal reports whether every holder, however long it is away, could still open the record after a renewal of the
// data key. Errors: Denied, Unavailable.
func (b *Backups) AllowRenewal(ctx context.Context) (bool, error) {
	unused := core.Load(b.core, func(tx *store.Tx) bool {
		return b.load(tx).Summary.Switched == 0 && b.core.Docs(tx).Number(devicesync.SettingBackup, "") == 0
	})
	if unused {
		return true, nil
	}
	read, err := b.read(ctx, 0)
	if err != nil {
		return false, err
	}
	found := read.found
	held := slices.ContainsFunc(b.devices(), func(d ident.DeviceID) bool { return slices.Contains(found.Holders, d) })
	return !held || !b.behind(&found), nil
}
