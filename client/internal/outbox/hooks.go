package outbox

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

// Hooks are the calls from this package to those above it. client/wiring.go sets all of them before the first transaction.
type Hooks struct {
	// Deliveries has the Deliverer of each kind. A delivery of another kind fails.
	Deliveries map[store.DeliveryKind]Deliverer
	// HiddenFailure runs inside the transaction that gives up a message which no conversation shows.
	HiddenFailure func(tx *store.Tx, fx *core.Effects, to ident.AccountID, id ident.MessageID) error
	// RenewFiles runs inside a transaction before a message that has waited is sent. It schedules a new upload of the files that
	// would expire too soon, and reports whether there are any.
	RenewFiles func(*store.Tx, *core.Effects, ident.MessageID) bool
	// PushDocuments stores a delta of the documents, and returns false if there was nothing to share. It runs outside a
	// transaction when no delivery to the own mailbox is due.
	PushDocuments func(context.Context) (bool, error)
}

// A Deliverer sends the deliveries of one kind.
type Deliverer struct {
	// Try makes one attempt, outside a transaction, and returns the path of the acknowledged store.
	Try func(context.Context, store.Delivery) (ident.Path, error)
	// TryAll, if not nil, stores several deliveries with one request, in order, or none. After an error each
	// is tried by itself.
	TryAll func(context.Context, []store.Delivery) (ident.Path, error)
	// Done, if not nil, runs in the transaction that records the acknowledgement.
	Done func(*store.Tx, store.Delivery)
	// DeniedForGood makes Denied a permanent failure.
	DeniedForGood bool
	// Namespace is where the sealed bytes are stored, for confirmation by a second replica. If it is 0, one
	// node's acknowledgement is enough.
	Namespace envelope.Namespace
}
