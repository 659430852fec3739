package store

import (
	"cmp"
	"math"

	"github.com/starling-swarm/starling/internal/envelope"
)

// positions is a range of a group's mailbox. The zero value stands for the unsent messages.
type positions struct{ first, last envelope.Seq }

// nearby is Messages for a group's query with UpTo or Beyond. SQLite cannot seek to a place in the group's order, which
// begins with an expression, so it reads the sent and the unsent messages separately.
func (tx *Tx) nearby(q Query) ([]Message, error) {
	position := func(seq int64) envelope.Seq {
		m, _ := tx.MessageAt(seq)
		return cmp.Or(m.MailboxSeq, math.MaxInt64)
	}
	sent := positions{first: 1, last: position(q.UpTo)}
	if q.Beyond > 0 {
		sent.first = position(q.Beyond)
	}
	var all []Message
	for _, part := range []positions{sent, {}} {
		q.within = &part
		found, err := tx.Messages(q)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	switch {
	case q.Limit <= 0 || len(all) <= q.Limit:
		return all, nil
	case q.Newest:
		return all[len(all)-q.Limit:], nil
	}
	return all[:q.Limit], nil
}
