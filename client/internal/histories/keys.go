package histories

import "github.com/starling-swarm/starling/client/internal/store"

// The package's keys in the store's table meta.
const (
	// MetaTellRecovered is set until the user is notified of the account's recovery.
	MetaTellRecovered = store.FlagKey("tell_recovered")
	// metaSummary says when this device last sent a summary, and when it sends the next.
	metaSummary = store.JSONKey[schedule]("summary")
	// metaSibling holds the reconciliation state of each other device. Losing either only causes a comparison.
	metaSibling = store.Prefix[store.JSONKey[sibling]]("sibling/")
)
