package usernames

import (
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
)

// Hooks are the calls from this package to those above it. client/wiring.go sets all of them before the first transaction.
type Hooks struct {
	// NameLost queues the account's profile for its contacts. It runs inside the transaction that finds that the name which the
	// account showed is no longer its own.
	NameLost func(*store.Tx, *core.Effects) error
}
