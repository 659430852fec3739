package calls

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// A call from a fellow member of a group who is no contact becomes a missed call in a message request. A device that
// was offline can read the call before it knows who has joined or left, so the call is held first. The groups
// are not fetched for it: that would let any stranger show the nodes which groups an account is in.

const (
	maxHeld = 64
	// A call is held for at least groupsCatchUp, and for holdFor if its caller is in no group of this account.
	groupsCatchUp = 5 * time.Second
	holdFor       = core.Day
	// maxFellowCalls limits the rows that one caller leaves within a day.
	maxFellowCalls = 3
)

type heldCall struct {
	ID         ident.MessageID `json:"id"`
	From       ident.AccountID `json:"from"`
	Video      bool            `json:"video"`
	Seq        envelope.Seq    `json:"seq"`
	StoredAt   unixms.Time     `json:"stored_at"` // the caller's own date could evade maxFellowCalls
	ReceivedAt unixms.Time     `json:"received_at"`
}

// hold stores the offer of an account that is no contact.
func (e *Calls) hold(tx *store.Tx, fx *core.Effects, m *inbox.Mail, offer *bodyv1.CallSignal) {
	all, recent := metaHeld.Get(tx), 0
	for _, h := range all {
		if h.From == m.Sender && m.Envelope.StoredAt.Sub(h.StoredAt) <= core.Day {
			recent++
		}
	}
	if recent >= maxFellowCalls {
		return
	}
	all = append(all, heldCall{ID: idOf(offer), From: m.Sender, Video: offer.GetRecord().GetVideo(),
		Seq: m.Envelope.Seq, StoredAt: m.Envelope.StoredAt, ReceivedAt: unixms.Of(fx.Now)})
	metaHeld.Set(tx, all[max(0, len(all)-maxHeld):])
	fx.Then(e.Recheck)
}

// GroupsCaughtUp records the calls of fellow members at once, because the lists of members are current.
func (e *Calls) GroupsCaughtUp() { e.releaseHeld(0) }

// releaseHeld records the calls of fellow members that were held for at least wait, and reports whether any call is
// younger than that.
func (e *Calls) releaseHeld(wait time.Duration) (pending bool) {
	var due []heldCall
	var fellows map[ident.AccountID]bool
	_ = e.core.View(func(tx *store.Tx) error { // a store that fails ends Run
		all := metaHeld.Get(tx)
		if len(all) == 0 {
			return nil
		}
		fellows = e.groups.Fellows(tx)
		for _, h := range all {
			age := e.core.NowMS().Sub(h.ReceivedAt).Abs() // the clock may have been set back
			if age < wait {
				pending = true
			} else if fellows[h.From] || age > holdFor {
				due = append(due, h)
			}
		}
		return nil
	})
	if len(due) == 0 {
		return pending
	}
	e.update(func(tx *store.Tx, fx *core.Effects) error {
		for _, h := range due {
			if !fellows[h.From] || e.people.Blocked(tx, h.From) {
				continue
			}
			if err := e.recordHeld(tx, fx, h); err != nil {
				return err
			}
		}
		metaHeld.Set(tx, slices.DeleteFunc(metaHeld.Get(tx), func(h heldCall) bool { return slices.Contains(due, h) }))
		return tx.Err()
	})
	return pending
}

func (e *Calls) recordHeld(tx *store.Tx, fx *core.Effects, h heldCall) error {
	recent, err := tx.Messages(store.Query{Conversation: h.From.String(), Calls: true, Since: h.StoredAt.Add(-core.Day),
		Limit: maxFellowCalls})
	if err != nil || len(recent) >= maxFellowCalls {
		return err
	}
	p, err := e.people.Get(tx, h.From)
	if err != nil {
		return err
	}
	record := &bodyv1.CallRecord{Outcome: bodyv1.CallRecord_OUTCOME_MISSED, Video: h.Video, StartedAt: int64(h.StoredAt)}
	e.saveRow(tx, fx, row{id: h.ID, peer: h.From, caller: h.From, seq: h.Seq, record: record, request: !p.Approved}, false)
	return tx.Err()
}
