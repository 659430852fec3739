package backups

import "github.com/starling-swarm/starling/client/internal/store"

// The package's keys in the store's table meta.
const (
	// metaBackup is this device's state of the history backup.
	metaBackup = store.JSONKey[state]("backup")
	// metaBackupPage holds the pages of its catalog, by pageName.
	metaBackupPage = store.Prefix[store.BytesKey]("backup/page/")
	// MetaBackupSeen lists the parts whose records this device has, or has deleted.
	MetaBackupSeen = store.JSONKey[map[uint64]uint64]("backup/seen")
	// metaBackupDoubts counts the signs that the nodes have lost some of the backup.
	metaBackupDoubts = store.NumberKey("backup/doubts")
)
