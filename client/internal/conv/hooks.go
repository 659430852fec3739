package conv

import (
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
)

// Hooks are the calls from this package to those above it. client/wiring.go sets all of them before the first transaction.
type Hooks struct {
	// Moderates reports whether this account moderates a group. It runs inside a transaction.
	Moderates func(*store.Tx, ident.GroupID) (bool, error)
}
