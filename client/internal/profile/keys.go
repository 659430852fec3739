package profile

import "github.com/starling-swarm/starling/client/internal/store"

// The package's keys in the store's table meta.
const (
	// MetaStage is the progress of creating the profile: StageNew and so on.
	MetaStage = store.BytesKey("stage")
	// MetaAccount is the account ID, in case the keys are lost.
	MetaAccount = store.BytesKey("account")
	// metaCluster is the pinned cluster file, in JSON.
	metaCluster = store.BytesKey("cluster")
)
