package devices

import "context"

// Hooks are the calls from this package to those above it. client/wiring.go sets all of them before the first transaction.
type Hooks struct {
	// SyncAll applies everything that waits in the mailboxes of the account and its groups. It runs outside a transaction, before
	// a change of the devices or their keys.
	SyncAll func(context.Context) error
	// SyncOwn is SyncAll without the groups, whose mail needs no key of the account.
	SyncOwn func(context.Context) error
}
