package attachments

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/retry"
)

// limitPoll is how often a file that is too large is compared with the limit.
const limitPoll = time.Minute

// tooLargeError is the nodes' refusal of a file that exceeds their limit.
type tooLargeError struct{ error }

// awaitLimit fails the messages that wait for a file that is too large; they can be sent again. That would not help a message
// that was sent before the cluster lost the file, because its recipients ignore a second copy. For its sake, awaitLimit keeps
// the upload and returns once the limit allows it.
func (c *Attachments) awaitLimit(ctx context.Context, id store.FileID, refusal error) error {
	c.stopped(id)
	for {
		f, ok, status := c.find(id)
		if !ok || status != wanted || int64(f.Size) <= c.Limit() {
			return nil
		}
		promised := false
		err := c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
			for _, use := range tx.SentFileUses(id) {
				m, ok := tx.MessageOf(c.core.Me, use)
				current := ok && c.core.NowMS().Sub(max(m.SentAt, m.StoredAt)) < c.promised(&m, id)
				switch {
				case current && m.StoredAt != 0:
					promised = true
				case current && tx.HeldAgain(use):
					promised = true
					if m.Cause != conv.EncodeCause(refusal) {
						c.out.NoteWait(tx, fx, use, refusal)
					}
				case ok && m.State == store.StateQueued:
					c.out.Fail(tx, fx, use, refusal)
				}
			}
			if !promised {
				tx.DropSentFile(id)
			}
			return tx.Err()
		})
		if err != nil || !promised {
			return broken(err)
		}
		if err := retry.Sleep(ctx, limitPoll); err != nil {
			return err
		}
	}
}
