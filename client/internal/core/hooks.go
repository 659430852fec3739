package core

import (
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
)

// Hooks are the calls from this package to those above it. client/wiring.go sets all of them before the first transaction.
type Hooks struct {
	// Rollback discards in-memory caches after a failed transaction. It runs inside the next one, at its start.
	Rollback []func()
	// Online retries pending work when the cluster answers again. It runs outside a transaction.
	Online []func()
	// Adopted runs inside the transaction that records a new generation of the account.
	Adopted []func(*store.Tx, *Effects, *account.Adoption) error
	// Excluded runs inside the transaction that records the removal of this device from its account.
	Excluded func(*store.Tx, *Effects)
	// Restored runs inside the transaction that follows a restore of the cluster, once the mailbox accepts this device's keys.
	Restored []func(*store.Tx, *Effects) error
	// Kick looks for deliveries to an account or a group. It may run inside a transaction, and must not wait for one.
	Kick func(peer ident.PeerKey)
	// Wake makes the jobs of client/jobs.go look for work. It may run inside a transaction, and must not wait for one.
	Wake func()
	// Render converts the events of a transaction to the client's, inside it. publish runs after the commit and before the next
	// transaction, which keeps the events in the order of the changes; it must not block or use the store.
	Render func(*store.Tx, []Event) (publish func())
}
