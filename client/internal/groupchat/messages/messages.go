// Package messages sends and receives the messages of closed groups.
//
// send.go queues a message, deliver.go and backlog.go store it in the group's mailbox, and room.go handles a full one.
// audience.go keeps a repeated message from later members, and revived.go ends the hold for a removed one.
// receive.go applies a decrypted message to the conversation, notices.go describes commits there, and signals.go passes
// on messages about calls. deletions.go repeats deletions for a member that returns. names.go introduces members,
// and name_lists.go keeps their names for later ones.
package messages

import (
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/groupchat/successor"
)

// Messages handles the messages of all groups.
type Messages struct {
	*member.Engine
	successors *successor.Successors
}

// New returns a Messages.
func New(e *member.Engine, s *successor.Successors) *Messages {
	return &Messages{Engine: e, successors: s}
}
