package groupchat

import "github.com/starling-swarm/starling/client/internal/store"

// The package's keys in the store's table meta.
const (
	// metaLastLink is the link by which this device last began to join a group.
	metaLastLink = store.JSONKey[usedLink]("last_group_link")
)
