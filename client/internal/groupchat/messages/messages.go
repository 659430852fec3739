// Package messages sends and receives the messages of closed groups.
//
// send.go queues a message, deliver.go and backlog.go store it in the group's mailbox, and room.go handles a full one.
// receive.go applies a decrypted message to the conversation, notices.go describes commits there, and signals.go passes
// on messages about calls. deletions.go repeats deletions for a member that returns, and names.go introduces members.
package messages

import (
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/groupchat/successor"
	"github.com/starling-swarm/starling/client/internal/outbox"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
)

// Messages handles the messages of all groups.
type Messages struct {
	*member.Engine
	successors *successor.Successors
	onSignal   func(*store.Tx, *core.Effects, Signal) // nil: signals are ignored
}

// New returns a Messages and registers its deliverers with the outbox.
func New(e *member.Engine, s *successor.Successors) *Messages {
	c := &Messages{Engine: e, successors: s}
	e.Outbox.Register(store.DeliveryGroup, outbox.Deliverer{Try: c.Deliver, TryAll: c.DeliverAll, DeniedForGood: true,
		Namespace: envelope.GroupMail})
	e.Outbox.Register(store.DeliveryErase, outbox.Deliverer{Try: c.DeliverErase})
	return c
}
