package push

import "github.com/starling-swarm/starling/client/internal/store"

// The package's keys in the store's table meta.
const (
	// metaStored holds the record of each place.
	metaStored = store.Prefix[store.BytesKey]("push/stored/")
	// metaSweep counts, for each mailbox, the reasons why it may hold registrations of removed devices or members.
	metaSweep = store.Prefix[store.NumberKey]("push/sweep/")
	// metaPreviews is set while this device's notifications show the beginning of each message.
	metaPreviews = store.FlagKey("push/previews")
)
