package calls

import (
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
)

// The package's keys in the store's table meta.
const (
	// metaRinging is the invitation that rings. Commands are short-lived processes, and the one that answers is not the one that
	// received it.
	metaRinging = store.JSONKey[invitation]("call/ringing")
	// metaHeld holds the calls of accounts that are no contacts, oldest first.
	metaHeld = store.JSONKey[[]heldCall]("call/held")
	// metaRooms holds the group calls in progress. If it is lost, the next joins restore them.
	metaRooms = store.JSONKey[[]room]("call/rooms")
	// metaSilenced holds the IDs of the last group calls that the user has declined or tried to join. They are not part of the
	// rooms, because another device's copy can arrive before the call does.
	metaSilenced = store.JSONKey[[]ident.MessageID]("call/silenced")
)
