package store

import (
	"encoding/binary"

	"github.com/ncruces/go-sqlite3"
)

// Keys of the table meta that have a fixed name, by who owns them. Keys on disk never change.
const (
	metaCommits = "commits" // transactions that wrote; see mark.go

	// package core
	MetaStage   = "stage"   // how far the profile is made
	MetaCluster = "cluster" // the pinned cluster file
	MetaMend    = "mend"    // 1: rows were lost; what other devices share is to be read anew
	MetaFence   = "fence"   // what keeps copies of this profile from being the same device
	MetaAccount = "account" // whose device this is, for the day on which its keys are gone

	MetaWitnessRead  = "witness/read"      // the last envelope read from the own mailbox
	MetaWitnessToken = "witness/token"     // the last fencing token stored there
	MetaUnchecked    = "witness/unchecked" // the witnesses from before the current connection
	MetaRestoring    = "restoring"         // 1: the cluster was restored and may not know this device's keys
	MetaRestoredAt   = "restored_at"       // when the last restore was detected

	// package client
	MetaRestore        = "restore"         // what remains to be stored again after a restore
	MetaNames          = "names"           // fingerprint of the own usernames when they were last reconciled
	MetaNamesDue       = "names_due"       // when to check them next
	MetaProfileChanged = "profile_changed" // when the account got its name or picture; people reads it
	MetaSnapshot       = "snapshot"        // the newest snapshot of the documents that is known
	MetaSnapshotGen    = "snapshot_gen"    // the oldest generation whose data key opens it
	MetaSweep          = "sweep"           // 1: a device was removed that may have left junk in the mailbox
	MetaUnshared       = "unshared"        // 1: recovered, and what the account's devices share is not read yet
	MetaUnreadable     = "unreadable"      // mail that came too early for this device, until it is told
	MetaAccess         = "access"          // public half of the access key that the own mailbox was seen to know
	MetaRecordsUntil   = "records_until"   // generation and day up to which day records are published
	MetaRoomAt         = "room_at"         // when the own mailbox was last asked how full it is
	MetaRoomSeq        = "room_seq"        // how far it had come then
	MetaSpent          = "spent"           // up to when the own inbox was emptied
	MetaRoomTold       = "room_told"       // 1: the user was told that it is nearly full

	MetaPreference = "preference." // and its name: what programs keep in the profile

	// package inbox
	MetaUnopened = "unopened" // mail that could not be opened

	// package histories
	MetaTellRecovered = "tell_recovered" // 1: the user is to be told that the account was recovered
)

// Meta returns the value under key, or nil.
func (tx *Tx) Meta(key string) (value []byte) {
	tx.Query("SELECT value FROM meta WHERE key = ?", []any{key}, func(s *sqlite3.Stmt) bool {
		value = s.ColumnBlob(0, nil)
		return false
	})
	return value
}

// SetMeta keeps value under key.
func (tx *Tx) SetMeta(key string, value []byte) {
	if value == nil {
		value = []byte{}
	}
	tx.Exec("INSERT INTO meta (key, value) VALUES (?, ?) ON CONFLICT (key) DO UPDATE "+
		"SET value = excluded.value", key, value)
}

// Number returns the number under key, 0 if there is none.
func (tx *Tx) Number(key string) uint64 {
	if v := tx.Meta(key); len(v) == 8 {
		return binary.BigEndian.Uint64(v)
	}
	return 0
}

// SetNumber keeps a number under key.
func (tx *Tx) SetNumber(key string, n uint64) {
	tx.SetMeta(key, binary.BigEndian.AppendUint64(nil, n))
}

// Advance raises the number under key to n; a lower n changes nothing.
func (tx *Tx) Advance(key string, n uint64) {
	if n > tx.Number(key) {
		tx.SetNumber(key, n)
	}
}
