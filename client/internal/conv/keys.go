package conv

import "github.com/starling-swarm/starling/client/internal/store"

// The package's keys in the store's table meta.
const (
	// metaHiddenSince is when a run that had no answer first hid messages. Commands end before timePatience.
	metaHiddenSince = store.TimeKey("hidden_since")
	// metaRetracted holds the message IDs in each contact's last Removal.
	metaRetracted = store.Prefix[store.BytesKey]("retracted/")
)
