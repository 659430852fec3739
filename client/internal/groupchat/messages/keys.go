package messages

import "github.com/starling-swarm/starling/client/internal/store"

// The package's keys in the store's table meta.
const (
	// metaRepeated holds the head of each group at which its deletions were last repeated. With a slash and an account after the
	// group, it holds the same for the votes in that account's polls.
	metaRepeated = store.Prefix[store.NumberKey]("repeated/")
	// metaRevoked is 1 for the serial of each own link that was revoked.
	metaRevoked = store.Prefix[store.NumberKey]("revoked-link/")
	// metaTold holds the version of the profile that each group was last sent.
	metaTold = store.Prefix[store.TimeKey]("told/")
)
