package store

// The package's keys in the store's table meta.
const (
	// metaCommits counts the transactions that wrote: see mark.go.
	metaCommits = NumberKey("commits")
	// MetaUnpurged counts the transactions that have deleted messages since the client last purged their remains.
	MetaUnpurged = NumberKey("unpurged")
	// metaContactChanges holds the renames and timers of each account.
	metaContactChanges = Prefix[JSONKey[[]ContactChange]]("changes/")
)
