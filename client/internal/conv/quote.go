package conv

import (
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Quote returns the quote for an own reply in a conversation. Errors: those of Quoted.
func Quote(tx *store.Tx, in ident.Peer, id ident.MessageID, author *ident.AccountID) (*bodyv1.Quote, error) {
	m, err := Quoted(tx, in.String(), in.String(), id, author)
	if err != nil {
		return nil, err
	}
	return &bodyv1.Quote{MessageId: id[:], Author: m.Sender[:]}, nil
}

// Quoted returns the message that a reply in a conversation names. If author is nil, that is the first one received with this
// ID. A direct message can also name what its recipient wrote in a group. Errors: NotFound.
func Quoted(tx *store.Tx, conversation, recipient string, id ident.MessageID, author *ident.AccountID) (store.Message, error) {
	rows, err := tx.Messages(store.Query{IDPrefix: id.String(), Sender: author})
	if err != nil {
		return store.Message{}, err
	}
	var first *store.Message
	for i, m := range rows {
		private := author != nil && author.String() == recipient && !isGroup(conversation) && isGroup(m.Conversation)
		if (m.Conversation == conversation || private) && !m.Notice && (first == nil || m.Seq < first.Seq) {
			first = &rows[i]
		}
	}
	if first == nil {
		return store.Message{}, fault.New(fault.NotFound, "reply to "+id.Short(), "no such message in the conversation").
			Because(reason.MessageGone)
	}
	return *first, nil
}

func isGroup(conversation string) bool {
	_, err := ident.ParseGroupID(conversation)
	return err == nil
}
