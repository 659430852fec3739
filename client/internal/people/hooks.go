package people

import (
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Hooks are the calls from this package to those above it. client/wiring.go sets all of them before the first transaction.
type Hooks struct {
	// Approved runs inside the transaction in which this device approves an account, while its messages are still requests.
	Approved func(tx *store.Tx, id ident.AccountID, now unixms.Time) error
	// NewGeneration runs inside the transaction that updates a known account's chain, with the oldest new certificate.
	NewGeneration func(*store.Tx, *core.Effects, *account.Cert)
	// Replaced runs inside the transaction that learns that a recovery or a deletion has ended an account's devices.
	Replaced []func(*store.Tx, *core.Effects, ident.AccountID, account.Event)
	// InGroup reports whether an account is a member of a group's conversation, or is invited to it.
	InGroup func(*store.Tx, ident.GroupID, ident.AccountID) bool
	// MayPost reports whether a group's setting lets an account post, as far as this device knows it.
	MayPost func(*store.Tx, ident.GroupID, ident.AccountID) bool
	// LateMail runs inside the transaction that finds that mail of an account was applied although it was stored after the
	// deadline of its generation.
	LateMail func(tx *store.Tx, fx *core.Effects, from ident.AccountID, deadline unixms.Time) error
}
