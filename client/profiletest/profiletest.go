// Package profiletest gives profiles a long history without sending it, for tests and benchmarks.
package profiletest

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/profile"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// A History describes invented messages, as a device has them after a link.
type History struct {
	Me, Other ident.AccountID // the authors
	Chats     []ident.Peer    // they get equal shares
	Messages  int
	Until     time.Time // the end of the year over which they are spread
}

const year = 365 * 24 * time.Hour

// AddTo stores the history in a closed profile without a password. One message in ten has a reaction, and one in twenty is edited.
func (h History) AddTo(dir string) error {
	p, err := profile.Open(dir, "")
	if err != nil {
		return err
	}
	random := rand.New(rand.NewPCG(1, 1))
	err = p.Prepare(func(tx *store.Tx) error {
		first := tx.HistoryFloor() - int64(h.Messages)
		for i := range h.Messages {
			m, err := h.message(random, i)
			if err != nil {
				return err
			}
			m.Seq = first + int64(i)
			addWithRecords(tx, random, &m)
		}
		return tx.Err()
	})
	return errors.Join(err, p.Close())
}

// message returns the message at an index.
func (h History) message(random *rand.Rand, i int) (m store.Message, err error) {
	chat := h.Chats[i%len(h.Chats)]
	at := unixms.Of(h.Until.Add(-year / time.Duration(h.Messages) * time.Duration(h.Messages-i)))
	m = store.Message{Sender: h.Other, Conversation: chat.String(), SentAt: at, StoredAt: at, ReceivedAt: at,
		MailboxSeq: envelope.Seq(1 + i), Text: fmt.Sprintf("word%d and word%d, about as long as usual", random.IntN(999), i)}
	binary.BigEndian.PutUint64(m.ID[:], random.Uint64())
	if random.IntN(2) == 0 {
		m.Sender = h.Me
		m.Mine = true
		m.State = store.StateStored
	}
	if _, direct := chat.(ident.AccountID); direct && m.Mine {
		m.State = store.StateDelivered
		m.DeliveredAt = at
		m.MailboxSeq = 0
	}
	m.Body, err = proto.Marshal(&bodyv1.Body{Kind: &bodyv1.Body_Text{Text: &bodyv1.Text{Text: m.Text}}})
	return m, err
}

// addWithRecords stores a message, and the rows that often come with one.
func addWithRecords(tx *store.Tx, random *rand.Rand, m *store.Message) {
	m.Edited = random.IntN(20) == 0
	tx.InsertHistory(m)
	stamp := store.Stamp{At: m.SentAt, Change: m.ID}
	if !m.Mine {
		tx.Seen(m.Sender, m.ID, m.SentAt)
	}
	if m.Edited {
		tx.AddChange(store.Change{Message: m.ID, Author: m.Sender, Kind: store.ChangeEdit, Conversation: m.Conversation, Stamp: stamp,
			Body: m.Body}, m.SentAt)
	}
	if random.IntN(10) == 0 {
		tx.React(store.Reaction{Message: m.ID, Author: m.Sender, Sender: m.Sender, Emoji: "👍", Conversation: m.Conversation,
			Stamp: stamp})
	}
}
