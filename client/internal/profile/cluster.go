package profile

import (
	"encoding/json"
	"errors"
	"reflect"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
)

// PinCluster returns the pinned cluster file after updating it from given, or pins given. keys, which are nil if
// the device has none yet, must belong to the same cluster.
func (p *Profile) PinCluster(given *directory.ClusterFile, keys *core.Keyring) (*directory.ClusterFile, error) {
	old, err := p.pinnedCluster()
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

// pinnedCluster returns the pinned cluster file, or nil. Errors: Corrupt, Internal.
func (p *Profile) pinnedCluster() (*directory.ClusterFile, error) {
	var pinned []byte
	err := p.DB.View(func(tx *store.Tx) error {
		pinned = metaCluster.Get(tx)
		return nil
	})
	if err != nil || pinned == nil {
		return nil, err
	}
	file := new(directory.ClusterFile)
	if err := json.Unmarshal(pinned, file); err != nil {
		return nil, fault.Wrap(fault.Corrupt, "open profile", err)
	}
	return file, nil
}

// SetCluster pins a file of the profile's cluster, whatever its root key.
func (p *Profile) SetCluster(file *directory.ClusterFile) error {
	b, err := json.Marshal(file)
	if err != nil {
		return fault.Wrap(fault.Invalid, "store cluster file", err)
	}
	return p.DB.Update(func(tx *store.Tx) error {
		metaCluster.Set(tx, b)
		return nil
	})
}
