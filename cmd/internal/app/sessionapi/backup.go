package sessionapi

import "github.com/starling-swarm/starling/client"

// Backup is the state of the account's history backup; kind backup. Sizes are in bytes.
type Backup struct {
	On       bool   `json:"on"`
	Held     bool   `json:"held"` // this device can read and write it
	At       Millis `json:"at"`   // up to which it has all messages; null until the first backup is complete
	Stale    bool   `json:"stale"`
	Messages int    `json:"messages"`
	Files    int    `json:"files"`
	Bytes    int64  `json:"bytes"`
	Limit    int64  `json:"limit"`

	MessagesLeft int `json:"messages_left"` // omitted for lack of space
	FilesLeft    int `json:"files_left"`
	FilesAbsent  int `json:"files_absent"` // omitted because they were not downloaded

	Paused       bool   `json:"paused"`    // a former device turned it on; backup.on or backup.off answers
	Abandoned    bool   `json:"abandoned"` // no device of the account can write it
	Erasing      bool   `json:"erasing"`
	Restoring    bool   `json:"restoring"`
	RestoredFrom Millis `json:"restored_from"`   // its time when this device began to restore it, or null
	Cause        string `json:"cause,omitempty"` // why the last attempt failed
}

// BackupOf returns the document for a backup.
func BackupOf(b client.Backup) Backup {
	return Backup{On: b.On, Held: b.Held, At: Millis(b.At), Stale: b.Stale, Messages: b.Messages, Files: b.Files,
		Bytes: b.Bytes, Limit: b.Limit, MessagesLeft: b.MessagesLeft, FilesLeft: b.FilesLeft, FilesAbsent: b.FilesAbsent,
		Erasing: b.Erasing, Restoring: b.Restoring, Cause: b.Cause, Paused: b.Paused, Abandoned: b.Abandoned,
		RestoredFrom: Millis(b.RestoredFrom)}
}

// AccountDeleted names an account that was deleted; kind account.deleted.
type AccountDeleted struct {
	AccountID string   `json:"account_id"`
	Groups    []string `json:"groups_not_left,omitempty"` // IDs of those whose keys this device lacked
}

// Resent lists the messages that were queued again for a contact; kind contact.resent.
type Resent struct {
	AccountID string   `json:"account_id"`
	Messages  []string `json:"messages"` // their IDs
}
