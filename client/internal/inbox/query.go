package inbox

import (
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// answerQuery tells an approved contact which of their messages have arrived.
func (c *Inbox) answerQuery(tx *store.Tx, fx *core.Effects, m *Mail) error {
	if !m.From.Approved || c.people.Blocked(m.Sender) {
		return tx.Err()
	}
	var missing []ident.MessageID
	for _, id := range idsOf(m.Body.GetReceipt()) {
		if _, shown := tx.MessageOf(m.Sender, id); shown || tx.WasSeen(m.Sender, id) {
			fx.Delivered(m.Sender, id)
		} else {
			missing = append(missing, id)
		}
	}
	fx.Kick(m.Sender)
	return c.convs.QueueReceipts(tx, m.Sender, bodyv1.Receipt_KIND_MISSING, missing, unixms.Of(fx.Now))
}
