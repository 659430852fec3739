package core

import (
	"errors"
	"reflect"

	"github.com/starling-swarm/starling/client/internal/profile"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// These functions examine a profile for which there may be no Core yet.

// KeyringOf reads the device's secrets. Errors: NotFound (there are none), Damage.
func KeyringOf(p *profile.Profile) (*Keyring, error) {
	k, err := LoadKeyring(p.Secrets)
	if err != nil {
		return nil, err
	}
	return k, profile.DamageOf("store.db", p.DB.View(func(tx *store.Tx) error {
		k.copied.Store(fenceRecordOf(tx, k.Device()).state == fenceLost)
		return tx.Err()
	}))
}

// Vacant reports whether the profile can be wiped without loss: it has no messages and no keys that belong,
// or may soon belong, to an account. A new account whose phrase was never shown counts as vacant. Errors:
// Damage, Internal.
func Vacant(p *profile.Profile) (bool, error) {
	stage, err := p.Stage()
	if err != nil || stage == profile.StageNew {
		return err == nil, err
	}
	keys, err := LoadKeyring(p.Secrets)
	if err != nil && !errors.Is(err, fault.NotFound) {
		return false, err
	}
	if err == nil && keys.inUse() {
		return false, nil
	}
	messages := 0
	err = p.DB.View(func(tx *store.Tx) error {
		messages = tx.CountMessages()
		return nil
	})
	return messages == 0, profile.DamageOf("store.db", err)
}

// Restoring reports whether a restore was detected and the mailbox does not accept this device yet.
func Restoring(p *profile.Profile) (is bool) {
	p.DB.View(func(tx *store.Tx) error {
		is = metaRestoring.Get(tx) != 0
		return nil
	})
	return is
}

// Refetch makes a store that has lost rows apply its mailbox again. keys is nil if they are lost too.
func Refetch(tx *store.Tx, keys *Keyring) {
	var first envelope.Seq
	if keys != nil {
		keys.Read(func(s *account.State) { first = s.FirstSeq() })
		// The salvaged fencing token may be outdated.
		if p := fenceRecordOf(tx, keys.Device()); p.state != fenceLost {
			p.state = fenceTakeOver
			p.save(tx)
		}
		id := keys.Account()
		profile.MetaAccount.Set(tx, id[:])
	}
	if profile.MetaStage.Get(tx) == nil && (keys != nil && keys.inUse() || tx.CountMessages() > 0) {
		profile.MetaStage.Set(tx, []byte(profile.StageReady))
	}
	metaUnconfirmed.Set(tx, nil)
	MetaCursor.Set(tx, uint64(first))
}

// PinCluster returns the pinned cluster file after updating it from given, or pins given. keys, which are nil if
// the device has none yet, must belong to the same cluster.
func PinCluster(p *profile.Profile, given *directory.ClusterFile, keys *Keyring) (*directory.ClusterFile, error) {
	old, err := p.Cluster()
	if err != nil {
		return nil, err
	}
	switch {
	case given == nil && old == nil:
		return nil, fault.New(fault.Invalid, "open profile", "no cluster given")
	case given == nil:
		return old, nil
	case old != nil && old.ID != given.ID:
		return nil, fault.New(fault.Denied, "open profile",
			"the profile belongs to cluster %q (%s), not to %q (%s)",
			old.Name, old.ID.String()[:8], given.Name, given.ID.String()[:8])
	case old != nil && old.RootKey() != given.RootKey(): // only the user may change it; see SetCluster
		return old, nil
	case old == nil && keys != nil:
		if m, err := account.MailboxOf(keys.Account(), given.ID); err != nil || m != keys.Mailbox() {
			return nil, errors.Join(err, fault.New(fault.Denied, "open profile",
				"the profile belongs to another cluster than %q (%s)", given.Name, given.ID.String()[:8]))
		}
	}
	if reflect.DeepEqual(given, old) {
		return given, nil
	}
	return given, p.SetCluster(given)
}
