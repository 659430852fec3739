package conv

import (
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Quote returns the quote of a message in a conversation. If author is nil, it uses the first message received
// with this ID. Errors: NotFound.
func Quote(tx *store.Tx, in ident.Peer, id ident.MessageID, author *ident.AccountID) (*bodyv1.Quote, error) {
	rows, err := tx.Messages(store.Query{IDPrefix: id.String(), Sender: author})
	if err != nil {
		return nil, err
	}
	var first *store.Message
	for i, m := range rows {
		if m.Conversation == in.String() && !m.Notice && (first == nil || m.Seq < first.Seq) {
			first = &rows[i]
		}
	}
	if first == nil {
		return nil, fault.New(fault.NotFound, "reply to "+id.Short(), "no such message in the conversation").
			Because(reason.MessageGone)
	}
	return &bodyv1.Quote{MessageId: id[:], Author: first.Sender[:]}, nil
}
