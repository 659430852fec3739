package docsync

import "github.com/starling-swarm/starling/client/internal/store"

// The package's keys in the store's table meta.
const (
	// MetaSnapshot is the ID of the newest known snapshot of the documents.
	MetaSnapshot = store.BytesKey("snapshot")
	// metaSnapshotGen is the oldest generation whose data key decrypts that snapshot.
	metaSnapshotGen = store.NumberKey("snapshot_gen")
	// MetaMerged holds when each document was last merged, by its name.
	MetaMerged = store.Prefix[store.TimeKey]("merged_")
	// MetaMend is set while the documents must be fetched again, because the store has lost rows.
	MetaMend = store.FlagKey("mend")
	// MetaUnshared is set from a recovery until the documents are read.
	MetaUnshared = store.FlagKey("unshared")
	// metaSweep is set while a removed device may have left junk in the mailbox.
	metaSweep = store.FlagKey("sweep")
	// MetaAccess is the public access key that the own mailbox is known to have.
	MetaAccess = store.BytesKey("access")
)
