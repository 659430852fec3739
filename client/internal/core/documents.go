package core

import (
	"cmp"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/naming"
	"github.com/starling-swarm/starling/internal/unixms"
)

// IsTrue reports whether a field of a document is set and true. It must be called in a transaction.
func (c *Core) IsTrue(f devicesync.Field, subject string) bool {
	b, ok := c.Docs.Get(f, subject)
	return ok && devicesync.IsTrue(b)
}

// Millis returns a time field of a document, or 0 if it is not set. It must be called in a transaction.
func (c *Core) Millis(f devicesync.Field, subject string) unixms.Time {
	b, _ := c.Docs.Get(f, subject)
	return unixms.Time(devicesync.AsUint(b))
}

// loadDocuments reads the documents from disk.
func (c *Core) loadDocuments() error { return c.View(c.readDocuments) }

func (c *Core) readDocuments(tx *store.Tx) (err error) {
	r := devicesync.New(c.Keys.Device())
	tx.Rows(func(key, value []byte) {
		if lerr := r.Load(devicesync.Row{Key: key, Value: value}); err == nil {
			err = lerr
		}
	})
	c.Docs = r
	return cmp.Or(err, tx.Err())
}

// SaveDocuments writes the changed rows. After the transaction commits, the outbox is woken to send them to
// the other devices; if it fails, the next one reloads the documents.
func (c *Core) SaveDocuments(tx *store.Tx) error {
	for _, row := range c.Docs.Changed() {
		tx.SetRow(row.Key, row.Value)
		c.toShare = c.Docs.Dirty() > 0
	}
	return tx.Err()
}

// ProfileName returns the account's name. It must be called in a transaction.
func (c *Core) ProfileName() string {
	b, _ := c.Docs.Get(devicesync.ProfileName, "")
	return naming.Clean(string(b))
}

// Setting reports whether a setting is on, which is the default. It must be called in a transaction.
func (c *Core) Setting(f devicesync.Field) bool {
	b, ok := c.Docs.Get(f, "")
	return !ok && f != devicesync.SettingQuiet || devicesync.IsTrue(b)
}

// RenewingDevices returns the devices that understand renewals of the data key. It must be called in a transaction.
func (c *Core) RenewingDevices() (ids []ident.DeviceID) {
	c.Keys.Read(func(s *account.State) {
		ids = s.Renewing(func(d ident.DeviceID) []byte {
			proof, _ := c.Docs.Get(devicesync.DeviceRenews, string(d[:]))
			return proof
		})
	})
	return ids
}
