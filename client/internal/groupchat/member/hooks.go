package member

import (
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Hooks are the calls from closed groups to the packages above them. client/wiring.go sets all of them before the first
// transaction.
type Hooks struct {
	// Signal runs inside the transaction that applies a member's message about a call.
	Signal func(*store.Tx, *core.Effects, Signal)
	// Departure runs inside the transaction that applies a commit which ends a membership, if this account is an admin.
	Departure func(tx *store.Tx, group ident.PeerKey)
	// RestoredUntil returns the time up to which a history backup that this device restores has all messages, or 0. It runs
	// inside the transaction that determines the period which a recovered account cannot read.
	RestoredUntil func(*store.Tx) unixms.Time
}

// A Signal is a member's message about a call.
type Signal struct {
	Group    ident.GroupID
	Sender   ident.AccountID
	SentAt   unixms.Time
	Body     *bodyv1.Body
	Envelope envelope.Envelope
	Timer    *bodyv1.Timer // the group's
	Folded   bool          // the sender could not post
}
