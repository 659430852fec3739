package client

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/unixms"
)

// describeMessages adds the messages that are dated from a time. It reads one day at a time, so that a long history does
// not hold up the store.
func (c *Client) describeMessages(ctx context.Context, s SharedState, since unixms.Time) error {
	now := c.core.NowMS()
	for from := since; from < math.MaxInt64; {
		if err := ctx.Err(); err != nil {
			return err
		}
		to := from.Add(core.Day)
		if to > now {
			to = math.MaxInt64 // a wrong clock can date a message ahead
		}
		err := c.core.View(func(tx *store.Tx) error {
			tx.EachPlaced(from, to, func(row store.Message) {
				subject, description := c.describeRow(tx, row)
				s.addIf(description != "" && row.DatedFrom(since), partMessages, subject, "%s", description)
			})
			return tx.Err()
		})
		if err != nil {
			return err
		}
		from = to
	}
	return nil
}

// digestBatch is the number of messages whose fingerprints one transaction computes.
const digestBatch = 200

// sumMessages returns the sum of the fingerprints of the entries that describeMessages would add. It reads only the hours
// that have changed since the last call.
func (c *Client) sumMessages(ctx context.Context, since unixms.Time) (sum uint64, err error) {
	for more := true; more; {
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		err := c.core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
			more = tx.CacheDigests(since, digestBatch, c.fingerprintRow)
			return tx.Err()
		})
		if errors.Is(err, fault.Limited) { // the disk is full, and the cache only saves time
			break
		}
		if err != nil {
			return 0, err
		}
	}
	err = c.core.View(func(tx *store.Tx) error {
		sum = tx.SumDigests(since, c.fingerprintRow)
		return tx.Err()
	})
	return sum, err
}

// fingerprintRow is a store.Fingerprint.
func (c *Client) fingerprintRow(tx *store.Tx, row store.Message) uint64 {
	subject, description := c.describeRow(tx, row)
	if description == "" {
		return 0
	}
	return fingerprint(subject, description)
}

// describeRow returns the entry of a message in a SharedState. The description is empty if the message does not count.
// The store caches hashes of the results: see store.Fingerprint.
func (c *Client) describeRow(tx *store.Tx, row store.Message) (subject, description string) {
	m := c.messageFrom(tx, row, people.Shown{})
	subject = m.Ref().String()
	switch {
	case m.Notice != nil:
		return subject, ""
	case m.Deleted:
		return subject, "deleted"
	}
	// These fields determine the order of a conversation.
	return subject, fmt.Sprintf("%s, in %s at %d, number %d", describeMessage(&m), row.Conversation, row.Placed, row.MailboxSeq)
}

// describePins adds the pins of the messages that are dated from a time.
func describePins(tx *store.Tx, s SharedState, since unixms.Time) {
	for conversation := range tx.ConversationTimes() {
		for _, row := range tx.Pinned(conversation) {
			s.addIf(row.DatedFrom(since), partMessages, "pin of "+Ref{Author: row.Sender, ID: row.ID}.String(), "pinned")
		}
	}
}

func describeMessage(m *Message) string {
	items := []string{fmt.Sprintf("%q", m.Text), m.State.String()}
	if m.Edited {
		items = append(items, "edited")
	}
	if m.Played {
		items = append(items, "played")
	}
	if m.ReplyTo != nil {
		items = append(items, "reply to "+m.ReplyTo.String())
	}
	for _, a := range m.Attachments {
		items = append(items, fmt.Sprintf("file %q of %d bytes", a.Name, a.Size))
	}
	var reactions []string
	for _, r := range m.Reactions {
		reactions = append(reactions, fmt.Sprintf("reaction %q by %s", r.Emoji, r.From))
	}
	slices.Sort(reactions)
	items = append(items, reactions...)
	if m.Poll != nil {
		for i, option := range m.Poll.Options {
			items = append(items, fmt.Sprintf("votes for %d by %s", i+1, option.Voters))
		}
		if m.Poll.Closed {
			items = append(items, "closed")
		}
	}
	return strings.Join(items, ", ")
}
