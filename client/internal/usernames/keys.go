package usernames

import "github.com/starling-swarm/starling/client/internal/store"

// The package's keys in the store's table meta.
const (
	// MetaNames is the fingerprint of the own usernames when they were last reconciled.
	MetaNames = store.BytesKey("names")
	// metaNamesDue is when to check them next.
	metaNamesDue = store.TimeKey("names_due")
	// metaUnsent marks each name whose offer may lack its message.
	metaUnsent = store.Prefix[store.FlagKey]("unsent_offer/")
)
