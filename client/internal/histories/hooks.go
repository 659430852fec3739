package histories

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/store"
)

// Hooks are the calls from this package to those above it. client/wiring.go sets all of them before the first transaction.
type Hooks struct {
	// Missed queues the state that repairs do not carry. It runs inside the transaction that learns of the return of another
	// device which may have missed mail or copies.
	Missed func(*store.Tx) error
	// SyncAll applies everything that waits in the mailboxes of the account and its groups. It runs outside a transaction.
	SyncAll func(context.Context) error
}
