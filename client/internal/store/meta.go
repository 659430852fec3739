package store

import (
	"encoding/binary"

	"github.com/ncruces/go-sqlite3"
)

// Fixed keys of the meta table, grouped by owner. Keys on disk never change.
const (
	metaCommits = "commits" // transactions that wrote; see mark.go

	// package core
	MetaStage   = "stage"    // progress of creating the profile
	MetaCluster = "cluster"  // the pinned cluster file
	MetaNewHost = "new_host" // the first node of the last link with another root key that the user has accepted
	MetaMend    = "mend"     // 1: rows were lost; the shared documents must be refetched
	MetaFence   = "fence"    // the fencing record, which detects copies of the profile
	MetaAccount = "account"  // the account ID, in case the keys are lost

	MetaWitnessRead  = "witness/read"      // the last envelope read from the own mailbox
	MetaWitnessToken = "witness/token"     // the last fencing token stored there
	MetaUnchecked    = "witness/unchecked" // the witnesses from before the current connection
	MetaRestoring    = "restoring"         // not 0: the cluster was restored and may not know this device's keys
	MetaAdminSets    = "witness/signers"   // 1 + the directory's AdminSet at the last check
	MetaLosses       = "witness/losses"    // the directory's count of losses at the last check
	MetaNoFloor      = "no_floor"          // the ID of this device, if it is to have messages from before it joined
	MetaDoubtAt      = "doubt_at"          // when the devices last had a reason to differ; read by package histories
	MetaRestoredAt   = "restored_at"       // when the last restore was detected
	MetaRestoreTime  = "restore_time"      // when it happened or, if the directory does not say, was detected

	// package client
	MetaRestore        = "restore"         // what remains to be stored again after a restore
	MetaNames          = "names"           // fingerprint of the own usernames when they were last reconciled
	MetaNamesDue       = "names_due"       // when to check them next
	MetaProfileChanged = "profile_changed" // when the name or picture changed; read by package people
	MetaSnapshot       = "snapshot"        // the newest known snapshot of the documents
	MetaSnapshotGen    = "snapshot_gen"    // the oldest generation whose data key decrypts it
	MetaSweep          = "sweep"           // 1: a removed device may have left junk in the mailbox
	MetaUnshared       = "unshared"        // 1: recovered, and the shared documents are not read yet
	MetaUnreadable     = "unreadable"      // mail that predates this device, until the user is notified
	MetaAccess         = "access"          // the public access key that the own mailbox is known to have
	MetaRecordsUntil   = "records_until"   // generation and day up to which day records are published
	MetaRoomAt         = "room_at"         // when the own mailbox's usage was last checked
	MetaRoomBytes      = "room_bytes"      // of the mail that was fetched since
	MetaNewestMail     = "newest_mail"     // when the own inbox stored the mail that was fetched last
	MetaDroppedAt      = "dropped_at"      // when mail or copies last gave way that another device may lack
	MetaSpent          = "spent"           // the time up to which the own inbox was emptied
	MetaRoomTold       = "room_told"       // 1: the user was warned that the mailbox is nearly full

	MetaUntold         = "untold/"     // prefix of the contacts who have yet to be told of a recovery
	MetaContactChanges = "changes/"    // prefix of an account's renames and timers
	MetaPreference     = "preference." // prefix of the preferences that programs store

	// package inbox
	MetaUnopened   = "unopened"    // mail that could not be decrypted
	MetaOnlineAt   = "online_at"   // when the device was last known to be online, to the hour
	MetaOnlineKeep = "online_keep" // keep-days at that time
	MetaReturnedAt = "returned_at" // when it last returned from an absence in which mail could expire

	// package attachments
	MetaDownloadSize = "download_size" // the user's limit for the download queue, in decimal

	// package histories
	MetaTellRecovered = "tell_recovered" // 1: the user must be notified of the account's recovery
	MetaSummary       = "summary"        // when this device last sent a summary, and when it sends the next
	MetaSibling       = "sibling/"       // prefix of what is known of another device's records

	// package backups
	MetaBackup       = "backup"        // what is known of the history backup
	MetaBackupPage   = "backup/page/"  // prefix of the pages of its catalog
	MetaBackupSeen   = "backup/seen"   // the parts whose records this device has, or has deleted
	MetaBackupDoubts = "backup/doubts" // counts the signs that the nodes have lost some of it

	// packages people and push
	MetaTagKey     = "push/tag/"    // prefix of the keys of other accounts' push tags
	MetaPushRecord = "push/stored/" // prefix of the registrations that this device has stored
	MetaPushSweep  = "push/sweep/"  // prefix of the mailboxes that may hold registrations of removed devices or members
)

// Meta returns the value under key, or nil.
func (tx *Tx) Meta(key string) (value []byte) {
	tx.Query("SELECT value FROM meta WHERE key = ?", []any{key}, func(s *sqlite3.Stmt) bool {
		value = s.ColumnBlob(0, nil)
		return false
	})
	return value
}

// MetaUnder returns the values whose keys begin with prefix, by the rest of their keys. Keys are ASCII.
func (tx *Tx) MetaUnder(prefix string) map[string][]byte {
	values := map[string][]byte{}
	tx.Query("SELECT key, value FROM meta WHERE key >= ? AND key < ?", []any{prefix, prefix + "\x7f"},
		func(s *sqlite3.Stmt) bool {
			values[s.ColumnText(0)[len(prefix):]] = s.ColumnBlob(1, nil)
			return true
		})
	return values
}

// SetMeta stores value under key.
func (tx *Tx) SetMeta(key string, value []byte) {
	if value == nil {
		value = []byte{}
	}
	tx.Exec("INSERT INTO meta (key, value) VALUES (?, ?) ON CONFLICT (key) DO UPDATE "+
		"SET value = excluded.value", key, value)
}

// DropMeta deletes the value under key.
func (tx *Tx) DropMeta(key string) { tx.Exec("DELETE FROM meta WHERE key = ?", key) }

// Number returns the number under key, 0 if there is none.
func (tx *Tx) Number(key string) uint64 {
	if v := tx.Meta(key); len(v) == 8 {
		return binary.BigEndian.Uint64(v)
	}
	return 0
}

// SetNumber stores a number under key.
func (tx *Tx) SetNumber(key string, n uint64) {
	tx.SetMeta(key, binary.BigEndian.AppendUint64(nil, n))
}

// Advance raises the number under key to n; a lower n changes nothing.
func (tx *Tx) Advance(key string, n uint64) {
	if n > tx.Number(key) {
		tx.SetNumber(key, n)
	}
}
