package core

import (
	"cmp"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Docs returns the documents that the account's devices share. The store's lock guards them, so the result must not be kept
// beyond tx. Changes need SaveDocuments. Docs panics if tx has ended.
func (c *Core) Docs(tx *store.Tx) *devicesync.Replica {
	if tx.Ended() {
		panic("core: documents used after the end of their transaction")
	}
	return c.docs
}

// IsTrue reports whether a field of a document is set and true.
func (c *Core) IsTrue(tx *store.Tx, f devicesync.Field, subject string) bool {
	b, ok := c.Docs(tx).Get(f, subject)
	return ok && devicesync.IsTrue(b)
}

// Millis returns a time field of a document, or 0 if it is not set.
func (c *Core) Millis(tx *store.Tx, f devicesync.Field, subject string) unixms.Time {
	b, _ := c.Docs(tx).Get(f, subject)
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
	c.docs = r
	return cmp.Or(err, tx.Err())
}

// SaveDocuments writes the changed rows. After the transaction commits, the outbox is woken to send them to
// the other devices; if it fails, the next one reloads the documents.
func (c *Core) SaveDocuments(tx *store.Tx) error {
	for _, row := range c.Docs(tx).Changed() {
		tx.SetRow(row.Key, row.Value)
		c.toShare = c.Docs(tx).Dirty() > 0
	}
	return tx.Err()
}

// ProfileName returns the account's name.
func (c *Core) ProfileName(tx *store.Tx) string {
	b, _ := c.Docs(tx).Get(devicesync.ProfileName, "")
	return naming.Clean(string(b))
}

// Setting reports whether a setting is on, which is the default.
func (c *Core) Setting(tx *store.Tx, f devicesync.Field) bool {
	b, ok := c.Docs(tx).Get(f, "")
	return !ok && f != devicesync.SettingQuiet || devicesync.IsTrue(b)
}

// RenewingDevices returns the devices that understand renewals of the data key.
func (c *Core) RenewingDevices(tx *store.Tx) (ids []ident.DeviceID) {
	c.Keys.Read(func(s *account.State) {
		ids = s.Renewing(func(d ident.DeviceID) []byte {
			proof, _ := c.Docs(tx).Get(devicesync.DeviceRenews, string(d[:]))
			return proof
		})
	})
	return ids
}
