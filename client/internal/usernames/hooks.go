package usernames

import (
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Hooks are the calls from this package to those above it. client/wiring.go sets all of them before the first transaction.
type Hooks struct {
	// NameGivenUp queues the account's profile for its contacts. It runs inside the transaction in which the name that the
	// account shows is released or transferred. It does not run for a name that is Lost.
	NameGivenUp func(*store.Tx, *core.Effects) error
	// Offered queues the offer of a name for another account. It runs inside a transaction.
	Offered func(*store.Tx, *core.Effects, ident.AccountID, *bodyv1.Body) error
}
