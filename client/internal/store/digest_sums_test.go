package store

import (
	"hash/crc64"
	"math"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// contentPrint is a Fingerprint of the text, position and reactions.
func contentPrint(tx *Tx, m Message) uint64 {
	text := m.ID.String() + m.Text + strconv.FormatInt(int64(m.Placed), 10)
	tx.Reactions(m.ID, m.Sender, m.Conversation, func(_ ident.AccountID, emoji string) { text += emoji })
	return crc64.Checksum([]byte(text), crc64.MakeTable(crc64.ECMA))
}

func TestDigestSumsEqualThoseOfAllMessages(t *testing.T) {
	const span = 30 * hourMS
	random := rand.New(rand.NewPCG(1, 2))
	anyTime := func() unixms.Time { return unixms.Time(1 + random.Int64N(span)) }
	var all []*Message
	db := fresh(t)
	for step := range 600 {
		must(t, db.UpdateLazy(func(tx *Tx) error {
			added := newMessage(1, "text")
			added.SentAt = anyTime()
			added.StoredAt = anyTime()
			tx.AddMessage(added)
			all = append(all, added)
			tx.CacheDigests(anyTime(), random.IntN(500), contentPrint)
			switch m := all[random.IntN(len(all))]; random.IntN(6) {
			case 0:
				tx.SetText(m.Seq, strconv.Itoa(step), nil)
			case 1:
				tx.React(Reaction{Message: m.ID, Author: m.Sender, Emoji: "👍", Conversation: m.Conversation,
					Stamp: Stamp{At: unixms.Time(step)}, Removed: step%3 == 0})
			case 2:
				m.StoredAt = anyTime()
				m.MailboxSeq = envelope.Seq(step)
				tx.SetPosition(m)
			case 3:
				tx.RemoveMessage(m)
			case 4:
				tx.RefreshSums(0)
			}
			since := anyTime()
			var want uint64
			tx.EachPlaced(0, math.MaxInt64, func(m Message) {
				if m.DatedFrom(since) {
					want += contentPrint(tx, m)
				}
			})
			if got := tx.SumDigests(since, contentPrint); got != want {
				t.Fatalf("step %d: got the sum %x, want %x", step, got, want)
			}
			return nil
		}))
	}
}

func TestDigestSumsReadOnlyChangedHoursAndKeepNoTrace(t *testing.T) {
	const hours = 100
	must(t, fresh(t).Update(func(tx *Tx) error {
		var last *Message
		for hour := range hours {
			last = newMessage(1, "text")
			last.SentAt = unixms.Time(hour*hourMS + 1)
			tx.AddMessage(last)
		}
		read := 0
		counting := func(tx *Tx, m Message) uint64 {
			read++
			return contentPrint(tx, m)
		}
		for tx.CacheDigests(0, 7, counting) {
			if read%7 != 0 {
				t.Fatalf("got %d messages read, want 7 by each call", read)
			}
		}
		tx.SetText(last.Seq, "edited", nil)
		tx.CacheDigests(0, hours, counting)
		tx.SumDigests(0, counting)
		if read != hours+1 {
			t.Errorf("got %d messages read, want each once and the edited one again", read)
		}
		tx.RemoveMessage(last)
		if left := tx.Exec("DELETE FROM digest_sums"); left != hours-1 {
			t.Errorf("got %d sums, want none for the hour of the deleted message", left)
		}
		return nil
	}))
}
