package member

import (
	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// MissedSince returns a group's members if the account has a Gap that ends after a time, and when it last returned from one.
// known is false while the account waits for the keys.
func (c *Engine) MissedSince(tx *store.Tx, id ident.GroupID, since unixms.Time) (writers []ident.AccountID, back unixms.Time,
	known bool) {
	g, err := c.GetNewest(tx, id)
	if err != nil || !g.Opens() {
		return nil, 0, err != nil || g.View.Status != membership.Returning
	}
	if missed, ok := taskGap.Note(tx, g.ID); ok && missed.Until > since {
		back = c.Core.NowMS()
	}
	// The transaction reports a failure.
	rows, _ := tx.Messages(store.Query{Conversation: id.String(), Sender: &c.Core.Me})
	for _, m := range rows {
		if !m.Notice {
			continue
		}
		body, _ := content.DecodeBody(m.Body)
		if n := body.GetNotice(); n.GetKind() == bodyv1.Notice_KIND_GAP && unixms.Time(n.GetUntil()) > since {
			back = max(back, m.ReceivedAt)
		}
	}
	if back == 0 {
		return nil, 0, true
	}
	for _, m := range g.State.Members() {
		writers = append(writers, m.Account)
	}
	return writers, back, true
}
